import { KVORUM_VERSION } from '@kvorum/model'
import type { JsonRecord, JsonValue } from '@kvorum/protocol'
import type { Described, Operation } from '../kv/operation.js'
import { PROBLEM_TYPE } from '../kv/problem.js'
import { PROBLEMS } from '../kv/problemTable.js'

const ABOUT =
  'The HTTP API of kvorum. A value is the raw request or response body, and its ETag is the revision of its last change. ' +
  'The etcd API is also available, over gRPC and under /v3.'

/** What stands in braces in paths. */
export const PATH_FIELDS: Readonly<Record<string, string>> = {
  key: 'The key, including any slashes. Percent-encode bytes that are not text.',
  service: 'The name of a service.',
  id: 'The ID of an instance, unique within its service.',
}

export const fieldsIn = (path: string): readonly string[] =>
  [...path.matchAll(/\{(\w+)\}/g)].map(([, name]) => name!)

/** The OpenAPI document of these operations. */
export const documentOf = (operations: readonly Operation[]): JsonRecord => ({
  openapi: '3.1.0',
  info: { title: 'kvorum', version: KVORUM_VERSION, description: ABOUT },
  paths: Object.fromEntries(
    [...new Set(operations.map(({ path }) => path))].map(path => [
      path,
      Object.fromEntries(
        operations.flatMap(each => (each.path === path ? [[each.method.toLowerCase(), pathItem(each)]] : [])),
      ),
    ]),
  ),
  components: {
    schemas: { Problem: PROBLEM },
    securitySchemes: {
      token: { type: 'http', scheme: 'bearer' },
      password: { type: 'http', scheme: 'basic' },
    },
  },
  // Nobody is asked where there are no users.
  security: [{}, { token: [] }, { password: [] }],
})

const pathItem = ({ name, summary, path, query, headers, body, answers }: Operation): JsonRecord => ({
  operationId: name,
  summary,
  parameters: [
    ...fieldsIn(path).map(name => ({
      name,
      in: 'path',
      required: true,
      description: PATH_FIELDS[name]!,
      schema: { type: 'string' },
    })),
    ...Object.entries(query).map(([parameter, { schema }]) => {
      const { description = '', ...plain } = schema
      return { name: parameter, in: 'query', description, schema: plain }
    }),
    ...Object.entries(headers).map(([header, description]) => ({
      name: header,
      in: 'header',
      description,
      schema: { type: 'string' },
    })),
  ],
  ...(body !== undefined && { requestBody: { required: true, ...contentOf(body) } }),
  responses: {
    ...Object.fromEntries(Object.entries(answers).map(([status, answer]) => [status, contentOf(answer)])),
    default: contentOf({
      description: 'An error (RFC 9457).',
      content: { [PROBLEM_TYPE]: { $ref: '#/components/schemas/Problem' } },
    }),
  },
})

const contentOf = ({ description, content, headers }: Described): JsonRecord => ({
  description,
  ...(headers !== undefined && {
    headers: Object.fromEntries(
      Object.entries(headers).map(([name, says]) => [
        name,
        { description: says, schema: { type: 'string' } },
      ]),
    ),
  }),
  ...(content !== undefined && {
    content: Object.fromEntries(
      Object.entries(content).map(([type, schema]): [string, JsonValue] => [type, { schema }]),
    ),
  }),
})

const text = (description: string): JsonRecord => ({ type: 'string', description })

const PROBLEM: JsonRecord = {
  type: 'object',
  properties: {
    type: text('A link to a description of the error.'),
    title: text('A short summary of the error.'),
    status: { type: 'integer' },
    code: {
      ...text('A stable name for the error. The examples are not a complete list.'),
      examples: Object.keys(PROBLEMS),
    },
    detail: text('What went wrong in this request.'),
    next: text('What to do about it.'),
    outcome: {
      ...text('For a write: whether it was applied.'),
      enum: ['notApplied', 'applied', 'unknown'],
    },
    compactRevision: { type: 'integer', description: 'History before this revision has been compacted.' },
  },
  required: ['type', 'title', 'status', 'code', 'next'],
}
