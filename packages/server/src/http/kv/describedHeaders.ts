/** Headers that several operations share, as the OpenAPI document describes them. */

export const SESSION_HEADER = {
  'Kvorum-Session':
    '`ID:SEQUENCE:ACKNOWLEDGED_BELOW` of an open session: a retry of this write is applied only once.',
} as const

export const REVISION_HEADER = {
  'Kvorum-Revision': 'The revision of the store. Send it as `after` to get the changes that follow.',
} as const

export const ETAG_HEADER = { ETag: 'The revision of the last change of the key, in quotes.' } as const

export const KEY_HEADERS = {
  ...ETAG_HEADER,
  'Kvorum-Created': 'The revision at which the key was created.',
  'Kvorum-Version': 'How many times the key has been written since then.',
  'Kvorum-Lease': 'The lease of the key, if it has one.',
} as const
