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

const TRY_AGAIN = 'Try again in a moment. Of a write, `outcome` says whether it may have been carried out.'
const SIGN_IN =
  'Send a token (Authorization: Bearer ...) or a name and a password (Authorization: Basic ...).'

/** Problems that users of /kv can meet. Their codes stay; texts may change. */
export const PROBLEMS: Partial<Readonly<Record<ProblemCode, ProblemKind>>> &
  Readonly<Record<DoorCode, ProblemKind>> = {
  malformed: kind(
    400,
    'The request is not understood',
    'Correct what `detail` names. /openapi.json has everything that is taken.',
  ),
  emptyKey: kind(400, 'No key is empty', 'Write the key behind /kv/. GET /kv/?prefix lists all keys.'),
  futureRevision: kind(
    400,
    'The store has not come to this revision yet',
    'Take a revision from an answer of this cluster. One that was restored from a snapshot counts anew.',
  ),
  tooManyOps: kind(400, 'The transaction has too many operations', 'Split it, or raise --max-txn-ops.'),
  duplicateKey: kind(400, 'The transaction writes a key twice', 'Leave one of the two operations out.'),
  leaseTtlTooLarge: kind(400, 'The time to live is too long', 'Take a shorter one, or none.'),
  authFailed: kind(401, 'The name or the password is wrong', SIGN_IN),
  authTokenInvalid: kind(401, 'The token is not valid, or no longer', SIGN_IN),
  authRevisionOld: kind(401, 'Users or roles have changed since the token was made', SIGN_IN),
  userNameEmpty: kind(401, 'This cluster answers known users alone', SIGN_IN),
  permissionDenied: kind(
    403,
    'The user may not do this',
    'Ask for a role with a permission for these keys: kvorum role grant-permission.',
  ),
  notFound: kind(404, 'There is no such key', 'Write it with PUT, or let ?wait tell when it is there.'),
  methodNotAllowed: kind(405, 'The method is not served here', 'Take one of those that `Allow` names.'),
  compacted: kind(
    410,
    'The history up to this revision is gone',
    'Read the keys without a revision, and go on from the Kvorum-Revision of that answer.',
  ),
  preconditionFailed: kind(
    412,
    'The key is not in the state that the request asks for',
    'Read it again, and repeat the change with the ETag of that answer if it still makes sense.',
  ),
  requestTooLarge: kind(
    413,
    'The request is too large',
    'Send less at a time, or raise --max-request-bytes.',
  ),
  unsupportedMediaType: kind(
    415,
    'The body is in a form that is not taken',
    'Send values as they are, and transactions as application/json.',
  ),
  tooManyRequests: kind(429, 'Too much is asked for at a time', 'Wait a moment, and ask for less at a time.'),
  tooManyLeases: kind(
    429,
    'The cluster has as many leases as it may',
    'Wait until some have ended, or raise --max-leases.',
  ),
  responseTooLarge: kind(
    500,
    'The answer is too large',
    'Ask for less at a time. What a transaction has written stays.',
  ),
  internal: kind(500, 'Something is wrong in the server', 'Look into its log, and report it.'),
  noLeader: kind(503, 'The cluster has no leader at the moment', TRY_AGAIN),
  leaderChanged: kind(503, 'The leader has changed meanwhile', TRY_AGAIN),
  stopped: kind(503, 'This member is stopping', 'Ask another member.'),
  timeout: kind(503, 'The cluster did not answer in time', TRY_AGAIN),
  tooOld: kind(
    503,
    'This member may be further behind than `maxAge` allows',
    'Ask another member: this one does not reach a majority. Or take older values with a larger `maxAge`.',
  ),
  learner: kind(503, 'This member is a learner', 'Ask another member, or read with `maxAge`.'),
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
  diskFull: kind(507, 'The disk of the leader is full', 'Make room on it, or delete keys and compact.'),
}
