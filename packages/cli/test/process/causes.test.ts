import { createPrivateKey } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { createSecureServer, createServer as createHttp2Server } from 'node:http2'
import { createServer, type AddressInfo, type Server } from 'node:net'
import t, { type Test } from 'tap'
import { certificates } from './certificates.js'
import { Cluster, freePorts } from './cluster.js'
import { kvorum } from './program.js'

t.setTimeout(300_000)

/** Until the test is over; its port. */
async function listening(t: Test, server: Server): Promise<number> {
  await new Promise<void>(resolve => server.listen(0, '127.0.0.1', resolve))
  t.teardown(() => server.close())
  return (server.address() as AddressInfo).port
}

t.test('who reaches no server is told the cause', async t => {
  const { authority, path } = await certificates(t, { node: ['127.0.0.1'], client: [] })
  const other = await certificates(t, { client: [] })
  const cluster = await Cluster.start(t, {
    nodes: 1,
    tls: [
      `--cert-file=${path('node.pem')}`,
      `--key-file=${path('node.key')}`,
      `--trusted-ca-file=${path('ca.pem')}`,
      '--client-cert-auth',
      `--peer-cert-file=${path('node.pem')}`,
      `--peer-key-file=${path('node.key')}`,
      `--peer-trusted-ca-file=${path('ca.pem')}`,
    ],
  })
  const { clientUrl, secureUrl } = cluster.nodes[0]!.plan
  const [plain, secure] = [new URL(clientUrl).host, new URL(secureUrl!).host]
  const trust = `--cacert=${path('ca.pem')}`
  const says = async (cause: string, endpoint: string, ...flags: string[]): Promise<void> => {
    const argv = ['get', 'k', `--endpoints=${endpoint}`, ...flags]
    const address = endpoint.replace(/^https?:\/\//, '')
    const stderr = `Error: no server can be reached (${address}: ${cause})\n`
    t.strictSame(await kvorum(argv), { status: 1, stdout: '', stderr })
  }

  const [free] = await freePorts(1)
  await says('connection refused; is the server running?', `127.0.0.1:${free}`)
  await says(`it uses TLS; use https://${secure}`, secure)
  await says(`it does not use TLS; use http://${plain}`, `https://${plain}`, trust)
  const unknown =
    'its certificate is signed by an authority that is not trusted here; pass the right one with --cacert'
  await says(unknown, `https://${secure}`)
  await says(unknown, `https://${secure}`, `--cacert=${other.path('ca.pem')}`)
  const wanted = 'it requires a client certificate; pass one with --cert and --key'
  await says(wanted, `https://${secure}`, trust)
  await says(
    'it rejects the certificate given with --cert; check its authority, its dates, and that it allows client authentication',
    `https://${secure}`,
    trust,
    `--cert=${other.path('client.pem')}`,
    `--key=${other.path('client.key')}`,
  )

  const savedAs = {
    utf16: (text: string) => Buffer.from(`\uFEFF${text.replaceAll('\n', '\r\n')}`, 'utf16le'),
    indented: (text: string) => text.replace(/^/gm, '    '),
  }
  for (const [form, save] of Object.entries(savedAs)) {
    const flags = Object.entries({ cacert: 'ca.pem', cert: 'client.pem', key: 'client.key' }).map(
      ([flag, name]) => {
        writeFileSync(path(`${form}-${name}`), save(readFileSync(path(name), 'utf8')))
        return `--${flag}=${path(`${form}-${name}`)}`
      },
    )
    t.has(
      await kvorum(['get', 'k', `--endpoints=https://${secure}`, ...flags]),
      { status: 0, stderr: '' },
      form,
    )
  }

  const issued = async (wish: { hosts: string[]; notAfter?: Date }): Promise<number> => {
    const { cert, key } = await authority.issue({ name: 'n', notBefore: new Date(0), ...wish })
    return listening(t, createSecureServer({ cert, key }) as unknown as Server)
  }
  const expired = await issued({ hosts: ['127.0.0.1'], notAfter: new Date(86_400_000) })
  await says('its certificate has expired', `https://127.0.0.1:${expired}`, trust)
  const wrong = await issued({ hosts: ['example.com'] })
  await says('its certificate is for other names (DNS:example.com)', `https://127.0.0.1:${wrong}`, trust)
})

t.test('a wrong --cert or --key is named', async t => {
  const { path } = await certificates(t, { a: [], b: [] })
  const locked = createPrivateKey(readFileSync(path('a.key'))).export({
    type: 'pkcs8',
    format: 'pem',
    cipher: 'aes-256-cbc',
    passphrase: 'secret',
  })
  writeFileSync(path('locked.key'), locked)
  const [port] = await freePorts(1)
  for (const [cert, key, stderr] of [
    ['a.key', 'a.pem', /--cert \S+a\.key contains no certificate in PEM format/],
    ['a.pem', 'b.pem', /--key \S+b\.pem contains no private key in PEM format/],
    ['a.pem', 'locked.key', /--key \S+locked\.key .* has a passphrase/],
    ['a.pem', 'b.key', /--key \S+b\.key does not belong to the certificate in --cert \S+a\.pem/],
  ] as const) {
    const flags = [`--endpoints=https://127.0.0.1:${port}`, `--cert=${path(cert)}`, `--key=${path(key)}`]
    t.match(await kvorum(['get', 'k', ...flags]), { status: 1, stderr })
  }
})

t.test('a silent server is given up, also in the middle of a handshake', async t => {
  const port = await listening(
    t,
    createServer(socket => socket.on('error', () => undefined)),
  )
  for (const scheme of ['http', 'https']) {
    const argv = ['status', `--endpoints=${scheme}://127.0.0.1:${port}`, '--dial-timeout=200ms']
    t.match(await kvorum(argv), { status: 1, stderr: /: no answer within 200 ms; is the address right/ })
  }
})

t.test('a timeout names the server, without the timings of the last attempt', async t => {
  const server = createHttp2Server().on('stream', stream => stream.on('error', () => undefined))
  const address = `127.0.0.1:${await listening(t, server)}`
  t.strictSame(await kvorum(['get', 'k', `--endpoints=${address}`, '--command-timeout=1s']), {
    status: 1,
    stdout: '',
    stderr: `Error: no answer within --command-timeout=1000ms; too many members may be down or cut off (last asked: ${address})\n`,
  })
})

t.test('who is not let in is told why', async t => {
  const cluster = await Cluster.start(t, { nodes: 1 })
  const ask = (...argv: string[]) => kvorum([...argv, `--endpoints=${cluster.endpoints.join()}`])
  t.match(await ask('user', 'add', 'root:secret'), { status: 0 })
  t.match(await ask('auth', 'enable'), { status: 0 })
  t.match(await ask('get', 'k'), {
    status: 1,
    stderr:
      'Error: etcdserver: user name is empty\nThe cluster requires authentication: pass --user name, or set KVORUM_USER.\n',
  })
  t.match(await ask('get', 'k', '--user=root:wrong'), {
    status: 2,
    stderr: 'Error: etcdserver: authentication failed, invalid user ID or password\n',
  })
  t.match(await ask('get', 'k', '--user=root:secret'), { status: 0 })
})

// A name that is never given to any host (RFC 6761).
t.test('a host that there is not', async t => {
  const { status, stderr } = await kvorum(['get', 'k', '--endpoints=nowhere.invalid'])
  t.equal(status, 1)
  t.match(stderr, /nowhere\.invalid:2379: (there is no host|the name) nowhere\.invalid/)
})
