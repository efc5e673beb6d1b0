import type { ErrorCode } from '@kvorum/model'

/** Refusals that only this door has. */
export type DoorCode = 'notFound' | 'preconditionFailed' | 'methodNotAllowed' | 'unsupportedMediaType'
export type ProblemCode = ErrorCode | DoorCode

export interface ProblemKind {
  readonly status: number
  readonly title: string
  /** What the client can do about it. */
  readonly next: string
}

const kind = (status: number, title: string, next: string): ProblemKind => ({ status, title, next })

const TRY_AGAIN = 'Try again in a moment. For a write, `outcome` says whether it may have been applied.'
const SIGN_IN =
  'Send a token (Authorization: Bearer ...) or a name and a password (Authorization: Basic ...).'

/** Problems that users of /kv can meet. Their codes stay; texts may change. */
export const PROBLEMS: Partial<Readonly<Record<ProblemCode, ProblemKind>>> &
  Readonly<Record<DoorCode, ProblemKind>> = {
  malformed: kind(
    400,
    'The request is malformed',
    'Fix the problem described in `detail`. /openapi.json lists the valid requests.',
  ),
  emptyKey: kind(400, 'The key is empty', 'Put the key after /kv/. GET /kv/?prefix lists all keys.'),
  futureRevision: kind(
    400,
    'The store has not reached this revision yet',
    'Use a revision that this cluster returned. Restoring a snapshot can set the revision back.',
  ),
  tooManyOps: kind(400, 'The transaction has too many operations', 'Split it, or raise --max-txn-ops.'),
  duplicateKey: kind(400, 'The transaction writes a key twice', 'Leave one of the two operations out.'),
  leaseTtlTooLarge: kind(400, 'The time to live is too long', 'Use a shorter time to live, or none.'),
  authFailed: kind(401, 'The name or the password is wrong', SIGN_IN),
  authTokenInvalid: kind(401, 'The token is invalid or has expired', SIGN_IN),
  authRevisionOld: kind(401, 'Users or roles have changed since the token was issued', SIGN_IN),
  userNameEmpty: kind(401, 'This cluster requires authentication', SIGN_IN),
  permissionDenied: kind(
    403,
    'The user does not have permission for this',
    'Ask for a role with a permission for these keys: kvorum role grant-permission.',
  ),
  notFound: kind(404, 'There is no such key', 'Write it with PUT, or use ?wait to wait until it exists.'),
  methodNotAllowed: kind(
    405,
    'The method is not allowed for this path',
    'Use a method from the `Allow` header.',
  ),
  compacted: kind(
    410,
    'This revision has been compacted',
    'Read the keys without a revision, and continue from the Kvorum-Revision of that response.',
  ),
  preconditionFailed: kind(
    412,
    'The key does not meet the condition of the request',
    'Read it again, and repeat the change with the new ETag if it still makes sense.',
  ),
  requestTooLarge: kind(
    413,
    'The request is too large',
    'Send less at a time, or raise --max-request-bytes.',
  ),
  unsupportedMediaType: kind(
    415,
    'The format of the body is not supported',
    'Send values as they are, and transactions as application/json.',
  ),
  tooManyRequests: kind(
    429,
    'There are too many requests',
    'Wait a moment, and send fewer requests at a time.',
  ),
  tooManyLeases: kind(
    429,
    'The cluster has reached its limit of leases',
    'Wait until some expire, or raise --max-leases.',
  ),
  responseTooLarge: kind(
    500,
    'The response is too large',
    'Read fewer keys at a time. The writes of the transaction were still applied.',
  ),
  internal: kind(500, 'The server had an internal error', 'Check the server log, and report the error.'),
  noLeader: kind(503, 'The cluster has no leader at the moment', TRY_AGAIN),
  leaderChanged: kind(503, 'The leader changed during the request', TRY_AGAIN),
  stopped: kind(503, 'This member is stopping', 'Try another member.'),
  timeout: kind(503, 'The cluster did not answer in time', TRY_AGAIN),
  tooOld: kind(
    503,
    'This member may be further behind than `maxAge` allows',
    'This member cannot reach a majority. Try another member, or allow older values with a larger `maxAge`.',
  ),
  learner: kind(503, 'This member is a learner', 'Try another member, or read with `maxAge`.'),
  noSpace: kind(
    507,
    'The store is full',
    'Delete keys and compact, or raise --quota-backend-bytes; then disarm the alarm: kvorum alarm disarm.',
  ),
  quotaExceeded: kind(
    507,
    'A quota is used up',
    'Delete keys, or raise the quota that `detail` names in --quotas.',
  ),
  diskFull: kind(507, 'The disk of the leader is full', 'Free some space on it, or delete keys and compact.'),
}
