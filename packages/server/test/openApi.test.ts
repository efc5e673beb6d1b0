import { createHash } from 'node:crypto'
import { Script } from 'node:vm'
import t from 'tap'
import { QUERY } from '#src/http/kv/getQuery.js'
import { OPERATIONS } from '#src/http/kv/routes.js'
import { PROBLEMS } from '#src/http/kv/problemTable.js'
import { running } from './harness.js'
import { ask } from './keys.js'

interface Document {
  readonly openapi: string
  readonly paths: Readonly<Record<string, Readonly<Record<string, PathItem>>>>
}
interface PathItem {
  readonly operationId: string
  readonly parameters: readonly { readonly name: string; readonly in: string; readonly schema: object }[]
  readonly responses: Readonly<Record<string, { readonly headers?: object }>>
}

t.test('the document has every operation, and what each takes', async t => {
  await using server = await running()
  const answer = await fetch(`${server.url}/openapi.json`)
  t.equal(answer.headers.get('content-type'), 'application/json; charset=utf-8')
  const document = (await answer.json()) as Document
  t.equal(document.openapi, '3.1.0')
  for (const { path, method, name, query } of OPERATIONS) {
    const item = document.paths[path]![method.toLowerCase()]!
    t.equal(item.operationId, name)
    const inQuery = item.parameters.filter(parameter => parameter.in === 'query')
    t.strictSame(
      inQuery.map(parameter => parameter.name),
      Object.keys(query),
    )
    t.ok(item.responses.default)
  }
  const references = [...JSON.stringify(document).matchAll(/"\$ref":"#\/([^"]+)"/g)].map(([, path]) => path!)
  t.ok(references.length > 0)
  for (const path of references) {
    const found = path
      .split('/')
      .reduce((at, name) => (at as Record<string, unknown>)[name], document as unknown)
    t.ok(found, path)
  }
})

t.test('the document names the headers that responses have', async t => {
  await using server = await running()
  const { paths } = (await (await fetch(`${server.url}/openapi.json`)).json()) as Document
  const instance = ['/services/{service}/{id}', '/services/a/1'] as const
  const requests: readonly (readonly [method: string, path: string, url: string, body?: string])[] = [
    ['PUT', '/kv/{key}', '/kv/a', '1'],
    ['PUT', '/kv/{key}', '/kv/a?ttl=600', '2'],
    ['GET', '/kv/{key}', '/kv/a'],
    ['DELETE', '/kv/{key}', '/kv/a'],
    ['DELETE', '/kv/{key}', '/kv/a?prefix'],
    ['POST', '/kv', '/kv', '{"do":[{"op":"get","key":"a"}]}'],
    ['PUT', instance[0], `${instance[1]}?ttl=600`, '{"address":"10.0.0.7:8080"}'],
    ['POST', ...instance],
    ['GET', '/services', '/services'],
    ['GET', '/services/{service}', '/services/a'],
    ['DELETE', ...instance],
  ]
  for (const [method, path, url, body = null] of requests) {
    const { status, headers } = await fetch(`${server.url}${url}`, { method, body })
    const described = Object.keys(paths[path]![method.toLowerCase()]!.responses[status]?.headers ?? {})
    const sent = [...headers.keys()].filter(name => /^(etag|kvorum-)/.test(name))
    t.strictSame(sent, described.map(name => name.toLowerCase()).sort(), `${method} ${url}: ${status}`)
  }
})

t.test('the page runs its own script alone, and has a line for each problem', async t => {
  await using server = await running()
  const answer = await fetch(`${server.url}/openapi`)
  const page = await answer.text()
  const policy = answer.headers.get('content-security-policy')!
  t.match(policy, /^default-src 'none'; /)
  for (const tag of ['script', 'style']) {
    const [, text] = new RegExp(`<${tag}>([\\s\\S]*?)</${tag}>`).exec(page)!
    const hash = createHash('sha256').update(text!).digest('base64')
    t.ok(policy.includes(`${tag}-src 'sha256-${hash}'`), tag)
    if (tag === 'script') t.ok(new Script(text!))
  }
  t.notMatch(page, /(?:src|href)="(?:https?:)?\/\//, 'nothing comes from elsewhere')
  for (const code of Object.keys(PROBLEMS)) t.ok(page.includes(`id="${code}"`), code)
  const { body } = await ask(server, 'GET', '/none')
  t.equal(body!.type, '/openapi#notFound')
})

t.test('the page sends a heartbeat in a form that is accepted from a browser', async t => {
  await using server = await running()
  const page = await (await fetch(`${server.url}/openapi`)).text()
  const [, type] = /<form data-method="POST" data-path="\/services[^"]*" data-type="([^"]*)"/.exec(page)!
  const url = `${server.url}/services/a/1`
  await fetch(`${url}?ttl=600`, { method: 'PUT', body: '{"address":"10.0.0.7:8080"}' })
  const headers = { origin: server.url, ...(type !== '' && { 'content-type': type! }) }
  t.equal((await fetch(url, { method: 'POST', headers })).status, 204)
})

t.test('the schema of maxAge allows its default and the durations that the server accepts', t => {
  const { schema, read } = QUERY.maxAge
  const pattern = new RegExp(schema.pattern as string)
  t.equal(typeof schema.default, schema.type)
  for (const age of [schema.default as string, '2', '0.5', '500ms', '1m30s', '1.5h', '100us']) {
    t.match(age, pattern)
    t.type(read(age, '?maxAge'), 'number')
  }
  t.notMatch('soon', pattern)
  t.end()
})
