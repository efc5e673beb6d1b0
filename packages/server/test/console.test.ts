import { createHash } from 'node:crypto'
import { request } from 'node:http'
import t from 'tap'
import { running } from './harness.js'

/** As it is sent, which fetch would not show. */
const raw = (
  url: string,
  headers: Record<string, string>,
): Promise<{ status: number; headers: object; size: number }> =>
  new Promise((resolve, reject) => {
    request(url, { headers }, response => {
      let size = 0
      response.on('data', (part: Buffer) => (size += part.length))
      response.on('end', () => resolve({ status: response.statusCode!, headers: response.headers, size }))
    })
      .on('error', reject)
      .end()
  })

t.test('the page runs its own script alone, and fetches nothing from elsewhere', async t => {
  await using server = await running()
  const answer = await fetch(`${server.url}/console`)
  const page = await answer.text()
  t.equal(answer.headers.get('content-type'), 'text/html; charset=utf-8')
  const policy = answer.headers.get('content-security-policy')!
  t.match(policy, /^default-src 'none'; .*connect-src 'self'; .*frame-ancestors 'none'$/)
  t.notMatch(policy, /unsafe|https?:|\*/)
  for (const tag of ['script', 'style']) {
    const [, text] = new RegExp(`<${tag}[^>]*>([^]*?)</${tag}>`).exec(page)!
    const hash = createHash('sha256').update(text!).digest('base64')
    t.ok(text!.length > 1000 && policy.includes(`${tag}-src 'sha256-${hash}'`), tag)
  }
  t.notMatch(page, /(?:src|href)=["']?(?:https?:)?\/\/|url\(|@import|\son\w+=/, 'nothing from elsewhere')
  t.match(Object.fromEntries(answer.headers), {
    'x-content-type-options': 'nosniff',
    'x-frame-options': 'DENY',
    'referrer-policy': 'no-referrer',
  })
})

t.test('it is sent zipped, once, and anew after an upgrade', async t => {
  await using server = await running()
  const zipped = await raw(`${server.url}/console`, { 'accept-encoding': 'gzip, br' })
  t.match(zipped.headers, {
    'content-encoding': 'gzip',
    'cache-control': 'no-cache',
    vary: 'accept-encoding',
  })
  t.ok(zipped.size < 80_000, `${zipped.size} bytes`)
  for (const encoding of ['identity', 'gzip;q=0', 'gzip;q=0.0, br']) {
    const plain = await raw(`${server.url}/console`, { 'accept-encoding': encoding })
    t.notMatch(plain.headers, { 'content-encoding': 'gzip' }, encoding)
    t.ok(plain.size > zipped.size)
  }
  const { etag } = zipped.headers as { etag: string }
  const ask = (tag: string): Promise<{ status: number; size: number }> =>
    raw(`${server.url}/console`, { 'if-none-match': tag })
  t.match(await ask(etag), { status: 304, size: 0 })
  t.match(await ask('W/"older"'), { status: 200 })
})

t.test('the page is told what it is for, and pages of other sites are not', async t => {
  for (const [argv, mode] of [
    [[], 'read-only'],
    [['--console=read-write'], 'read-write'],
  ] as const) {
    await using server = await running([...argv])
    const answer = await fetch(`${server.url}/console/settings`)
    t.match(await answer.json(), { mode, version: /^\w{8,}$/ })
    const own = server.url.replace('http://', '')
    for (const [headers, status] of [
      [{ 'sec-fetch-site': 'same-origin' }, 200],
      [{ 'sec-fetch-site': 'cross-site' }, 403],
      [{ 'sec-fetch-site': 'same-site' }, 403],
      [{ origin: `http://${own}` }, 200],
      [{ origin: 'http://elsewhere.example' }, 403],
      [{ origin: 'null' }, 403],
    ] as const)
      t.match(await raw(`${server.url}/console/settings`, headers), { status }, JSON.stringify(headers))
  }
})

t.test('where origins are named, pages of others write nothing', async t => {
  const named = 'http://named.example'
  await using server = await running([`--cors=${named}`])
  await using open = await running()
  const own = `http://127.0.0.1:${server.port}`
  const put = async (url: string, headers: Record<string, string>): Promise<number> => {
    const body = JSON.stringify({ key: 'YQ==', value: 'YQ==' })
    return (await fetch(`${url}/v3/kv/put`, { method: 'POST', headers, body })).status
  }
  const elsewhere = { origin: 'http://elsewhere.example' }
  t.equal(await put(server.url, elsewhere), 403)
  t.equal(await put(server.url, { origin: 'null' }), 403)
  for (const headers of [{}, { origin: named }, { origin: own }]) t.not(await put(server.url, headers), 403)
  t.not(await put(open.url, elsewhere), 403, 'by default, any may')
  t.equal(
    (await fetch(`${server.url}/version`, { headers: elsewhere })).status,
    200,
    'reading changes nothing',
  )
})

t.test('it can be switched off, and the list of hosts covers it', async t => {
  await using off = await running(['--console=off'])
  const answer = await fetch(`${off.url}/console`)
  t.equal(answer.status, 404)
  t.match(await answer.text(), /turned off: --console=off/)
  t.equal((await fetch(`${off.url}/console/settings`)).status, 404)
  await using strict = await running(['--host-whitelist=kv.example'])
  t.equal((await fetch(`${strict.url}/console`)).status, 421)
  t.match(await raw(`${strict.url}/console`, { host: 'kv.example' }), { status: 200 })
})

t.test('the address with a slash at its end leads to the page', async t => {
  await using server = await running()
  const answer = await fetch(`${server.url}/console/`)
  t.equal(answer.status, 200)
  t.equal(answer.url, `${server.url}/console`)
  await answer.arrayBuffer()
})
