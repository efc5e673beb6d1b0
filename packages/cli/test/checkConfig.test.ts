import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { createAuthority, type Wish } from '@kvorum/server'
import { run } from '#src/run.js'
import { record } from './fakes.js'

const folder = mkdtempSync(join(tmpdir(), 'kvorum-check-'))
t.teardown(() => rmSync(folder, { recursive: true }))

async function check(...argv: string[]) {
  const recorder = record()
  return {
    status: await run(recorder.io, ['check-config', ...argv]),
    out: recorder.out(),
    err: recorder.err(),
  }
}

t.test('a configuration that is fine, and nothing is touched', async t => {
  const file = join(folder, 'etcd.yaml')
  const dataDir = join(folder, 'data')
  writeFileSync(
    file,
    `name: one\ndata-dir: ${dataDir}\nlisten-client-urls: http://127.0.0.1:2379\nv2-deprecation: gone\n`,
  )
  const { status, out } = await check(file)
  t.equal(status, 0)
  t.match(
    out,
    new RegExp(`^name: +one\\ndata: +${dataDir} \\(new\\)\\nclients: +http://127\\.0\\.0\\.1:2379\\n`),
  )
  t.match(out, /^cluster: +new cluster of 1 member: one at http:\/\/localhost:2380$/m)
  t.notOk(existsSync(dataDir))
})

t.test('what a server would refuse, or warn of', async t => {
  const file = join(folder, 'odd.yaml')
  writeFileSync(file, 'nmae: one\n')
  t.match(await check(file), {
    status: 2,
    err: /odd\.yaml has the unknown setting "nmae"\. Did you mean "name"\?/,
  })
  t.match(await check(join(folder, 'none.yaml')), { status: 2, err: /cannot be read \(ENOENT\)/ })
  t.match(await check('--unsafe-no-fsync', `--data-dir=${folder}/new`), {
    status: 0,
    err: /Warning: --unsafe-no-fsync/,
  })
  writeFileSync(join(folder, 'photo.jpg'), '')
  t.match(await check(`--data-dir=${folder}`), {
    status: 2,
    err: /contains files that do not belong to kvorum/,
  })
  t.match(
    await check(
      '--listen-client-urls=https://127.0.0.1:1',
      '--advertise-client-urls=https://a:1',
      `--cert-file=${file}`,
      `--key-file=${file}`,
      `--data-dir=${folder}/new`,
    ),
    { status: 2, err: /contains no certificate/ },
  )
  t.match(await check('--help'), { status: 0, out: /Usage: kvorum check-config/ })
})

t.test('certificates that others would refuse', async t => {
  const authority = await createAuthority({ name: 'authority' })
  const notAfter = new Date(Date.now() + 365 * 86_400_000)
  const warningsFor = async (wish: Partial<Wish>, host = '127.0.0.1'): Promise<string> => {
    const { cert, key } = await authority.issue({ name: 'a', hosts: ['127.0.0.1', '::1'], notAfter, ...wish })
    const files = { 'cert-file': cert, 'key-file': key, 'trusted-ca-file': authority.cert }
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text)
    const { status, err } = await check(
      `--data-dir=${folder}/new`,
      `--listen-peer-urls=https://${host}:2380`,
      `--initial-advertise-peer-urls=https://${host}:2380`,
      ...Object.keys(files).map(name => `--peer-${name}=${join(folder, name)}`),
    )
    t.equal(status, 0)
    return err
  }
  t.equal(await warningsFor({}), '')
  t.equal(await warningsFor({}, '[::1]'), '')
  t.match(
    await warningsFor({ notBefore: new Date(0), notAfter: new Date(1e9) }),
    /^Warning: --peer-cert-file .* has expired\.$/,
  )
  t.match(
    await warningsFor({ usages: ['serverAuth'] }),
    /^Warning: .* does not allow client authentication.*$/,
  )
  t.match(
    await warningsFor({ usages: ['clientAuth'] }),
    /^Warning: .* does not allow server authentication.*$/,
  )
  t.match(
    await warningsFor({ hosts: ['a.example'] }),
    /^Warning: .* not valid for the host of https:..127.0.0.1:2380.*$/,
  )
})

t.test('an empty value stays with its flag', async t => {
  const { status, out, err } = await check('--cert-file', '', '--data-dir', `${folder}/new`)
  t.equal(status, 0, err)
  t.match(out, `${folder}/new`)
})

t.test('a new member must be in --initial-cluster, at the URL that it advertises', async t => {
  const cluster = '--initial-cluster=a=http://127.0.0.1:2380,b=http://127.0.0.2:2380'
  const checkAs = (...argv: string[]) => check(cluster, `--data-dir=${folder}/new`, ...argv)
  t.match(await checkAs('--name=c'), { status: 2, err: /--initial-cluster must contain this member, "c"/ })
  t.match(await checkAs('--name=b'), { status: 2, err: /but --initial-advertise-peer-urls are/ })
  t.match(await checkAs('--name=a'), { status: 0 })
  t.match(await checkAs('--name=c', '--auto-join'), { status: 0 })
})

t.test('a missing token key, and a data directory that is a file', async t => {
  const file = join(folder, 'plain-file')
  writeFileSync(file, '')
  t.match(await check(`--data-dir=${file}`), { status: 2, err: /plain-file is not a directory/ })
  t.match(
    await check(`--data-dir=${folder}/new`, `--auth-token=jwt,sign-method=RS256,priv-key=${folder}/none.pem`),
    { status: 2, err: /--auth-token: priv-key .*none\.pem/ },
  )
})

t.test('paths that a server could not write to', async t => {
  const file = join(folder, 'in-the-way')
  writeFileSync(file, '')
  const rows: readonly (readonly [string, RegExp])[] = [
    [`--log-outputs=stderr,${file}/a.log`, /--log-outputs: .*a\.log cannot be written \(ENOTDIR\)/],
    [`--log-outputs=${folder}`, /--log-outputs: .* \(EISDIR\)/],
    [`--audit-log=${folder}/none/audit.log`, /--audit-log: .* \(ENOENT\)/],
    [`--wal-dir=${file}`, /--wal-dir: .* \(ENOTDIR\)/],
    [`--data-dir=${file}/data`, /--data-dir: .* \(ENOTDIR\)/],
  ]
  for (const [flag, err] of rows) t.match(await check(`--data-dir=${folder}/new`, flag), { status: 2, err })
})

t.test('folders that a server would create are fine, and are not created', async t => {
  const made = join(folder, 'made')
  const flags = [`--data-dir=${made}/data`, `--wal-dir=${made}/wal`, `--log-outputs=${made}/logs/a.log`]
  for (const audit of ['audit.log', 'data/audit.log', 'logs/audit.log'])
    t.hasStrict(await check(...flags, `--audit-log=${made}/${audit}`), { status: 0, err: '' })
  t.notOk(existsSync(made))
})

t.test('a missing file for the discovery service', async t => {
  const discovery = ['--discovery-endpoints=https://127.0.0.1:1', '--discovery-token=t']
  t.match(await check(`--data-dir=${folder}/new`, ...discovery, `--discovery-cacert=${folder}/none.pem`), {
    status: 2,
    err: /--discovery-cacert: .*none\.pem cannot be read \(ENOENT\)/,
  })
})

t.test('the variables of the command are not reported as unknown', async t => {
  const own = { KVORUM_ENDPOINTS: '127.0.0.1:1', KVORUM_USER: 'ann', KVORUM_COMPLETION_TIMEOUT: '1s' }
  const { io, out, err } = record({ env: { ...own, KVORUM_NAME: 'one', KVORUM_NMAE: 'two' } })
  t.equal(await run(io, ['check-config', `--data-dir=${folder}/new`]), 0)
  t.same(err().match(/KVORUM_\w+(?= is unknown)/g), ['KVORUM_NMAE'])
  t.match(out(), /^name: +one$/m)
})

t.test('two listeners on one port, and a new member that knows of nobody to join', async t => {
  const checkNew = (...argv: string[]) => check(`--data-dir=${folder}/new`, ...argv)
  t.match(await checkNew('--listen-metrics-urls=http://0.0.0.0:2379'), {
    status: 2,
    err: /--listen-client-urls and --listen-metrics-urls both use localhost:2379/,
  })
  t.match(await checkNew('--listen-metrics-urls=http://127.0.0.1:2380'), {
    status: 2,
    err: /--listen-metrics-urls and --listen-peer-urls both use 127.0.0.1:2380/,
  })
  t.match(await checkNew('--listen-metrics-urls=http://127.0.0.2:2379'), { status: 0 })
  t.match(await checkNew('--initial-cluster-state=existing'), {
    status: 2,
    err: /needs --initial-cluster with/,
  })
})
