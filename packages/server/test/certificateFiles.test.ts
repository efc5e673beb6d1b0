import { createPrivateKey, createPublicKey, generateKeyPairSync, X509Certificate } from 'node:crypto'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { createAuthority, SILENT } from '@kvorum/server'
import { checkMaterial, type Material, type MaterialFile } from '#src/tls/pem.js'
import { pemBlocks } from '#src/tls/pemBlocks.js'
import { readPrivateKey } from '#src/tls/privateKey.js'
import { judgeRevoked, readRevocationLists } from '#src/tls/revocation.js'
import { selfSignedPair } from '#src/tls/selfSigned.js'
import { CertificateSource } from '#src/tls/source.js'
import { configOf } from './harness.js'

const root = await createAuthority({ name: 'root' })
const authority = await root.delegate({ name: 'authority' })
const { cert, key, serial } = await authority.issue({ name: 'server', hosts: ['127.0.0.1'] })

const file = (name: string, text: string | Buffer): MaterialFile => ({
  flag: `--${name}-file`,
  path: `${name}.pem`,
  bytes: Buffer.from(text),
})

function read(texts: { cert?: string | Buffer; key?: string | Buffer; ca?: string }): Material | string {
  const material = checkMaterial({
    cert: file('cert', texts.cert ?? cert),
    key: file('key', texts.key ?? key),
    ca: texts.ca === undefined ? null : file('trusted-ca', texts.ca),
    crl: null,
    dial: null,
  })
  return material.ok ? material.value : material.reason
}

t.test('keys in every form, whatever they are called', async t => {
  const pairs = {
    rsa: generateKeyPairSync('rsa', { modulusLength: 2048 }).privateKey,
    ec: createPrivateKey(key),
    ed25519: generateKeyPairSync('ed25519').privateKey,
  }
  const forms = [
    [pairs.rsa, 'pkcs1', 'RSA PRIVATE KEY'],
    [pairs.rsa, 'pkcs1', 'PRIVATE KEY'],
    [pairs.rsa, 'pkcs8', 'RSA PRIVATE KEY'],
    [pairs.ec, 'sec1', 'EC PRIVATE KEY'],
    [pairs.ec, 'sec1', 'PRIVATE KEY'],
    [pairs.ec, 'pkcs8', 'EC PRIVATE KEY'],
    [pairs.ed25519, 'pkcs8', 'PRIVATE KEY'],
  ] as const
  for (const [secret, type, label] of forms) {
    const der = secret.export({ type: type as 'pkcs8', format: 'der' })
    const found = readPrivateKey([{ label, der, encrypted: false }], 'a file')
    t.ok(found.ok && found.value.equals(secret), `${type} as ${label}`)
  }
})

t.test('what may stand around a key and a certificate', async t => {
  const parameters = '-----BEGIN EC PARAMETERS-----\nBggqhkjOPQMBBw==\n-----END EC PARAMETERS-----\n'
  const wanted = read({})
  const texts = {
    'text in front': {
      cert: `subject=CN = server\n\n${cert}`,
      key: `Bag Attributes: <No Attributes>\n${key}`,
    },
    'line ends of Windows': { cert: cert.replaceAll('\n', '\r\n'), key: key.replaceAll('\n', '\r\n') },
    'a byte order mark': { cert: `\uFEFF${cert}`, key: `\uFEFF${key}` },
    'UTF-16': {
      cert: Buffer.from(`\uFEFF${cert}`, 'utf16le'),
      key: Buffer.from(`\uFEFF${key}`, 'utf16le').swap16(),
    },
    'parameters in front': { key: parameters + key },
    'both in one file': { cert: key + cert, key: cert + key },
    'no line end behind': { cert: cert.trim(), key: key.trim() },
  }
  for (const [what, given] of Object.entries(texts)) t.strictSame(read(given), wanted, what)
})

t.test('a chain may have any order behind its first certificate', async t => {
  for (const chain of [authority.cert + root.cert, root.cert + authority.cert]) {
    const material = read({ cert: cert + chain, ca: chain })
    if (typeof material === 'string') throw new Error(material)
    t.equal(pemBlocks(Buffer.from(material.own.cert)).length, 3)
    t.equal(pemBlocks(Buffer.from(material.ca!)).length, 2)
  }
  t.match(
    read({ cert: authority.cert + cert }),
    /^The certificate of the key in --key-file key\.pem must come first in --cert-file cert\.pem/,
  )
})

t.test('a key with a passphrase is refused, and what to do is said', async t => {
  const secret = createPrivateKey(key)
  const locked = { format: 'pem', cipher: 'aes-256-cbc', passphrase: 'secret' } as const
  for (const type of ['pkcs8', 'sec1'] as const)
    t.match(
      read({ key: secret.export({ type: type as 'pkcs8', ...locked }) as string }),
      /^--key-file key\.pem contains a private key with a passphrase\. Remove the passphrase/,
      type,
    )
  const broken = '-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n'
  t.equal(read({ key: broken }), '--key-file key.pem contains a private key that cannot be read.')
  const open = createPublicKey(key).export({ type: 'spki', format: 'pem' }) as string
  t.equal(read({ key: open }), '--key-file key.pem contains no private key in PEM format.')
})

/** As `getPeerCertificate(true)` has it. */
function shown(...chain: readonly string[]): () => never {
  const links = chain.map(pem => ({ raw: new X509Certificate(pem).raw, issuerCertificate: {} }))
  for (const [i, link] of links.entries()) link.issuerCertificate = links[i + 1] ?? link
  return () => links[0] as never
}

t.test('revocation lists: who is in one, whoever has made it', async t => {
  const lists = async (by = authority, ...serials: string[]) =>
    readRevocationLists(Buffer.from(await by.revoke(serials)))
  const bearer = shown(cert, authority.cert, root.cert)
  const revoked = 'its certificate is revoked'
  t.equal(judgeRevoked(await lists(authority, serial), bearer), revoked)
  t.equal(judgeRevoked(await lists(root, serial), bearer), revoked, 'by another authority')
  t.equal(judgeRevoked(await lists(authority, '01'), bearer), null)
  t.equal(judgeRevoked(await lists(), bearer), null, 'a list of nobody')
  const above = new X509Certificate(authority.cert).serialNumber
  t.equal(judgeRevoked(await lists(root, above), bearer), 'the issuer of its certificate has been revoked')
  t.equal(judgeRevoked(await lists(authority, above), bearer), null, 'authorities count each for itself')
})

t.test('revocation lists: PEM, DER, several in a file', async t => {
  const until = new Date(Date.UTC(2051, 0, 2, 3, 4, 5))
  const pem = await authority.revoke([serial], until)
  const [block] = pemBlocks(Buffer.from(pem))
  const one = readRevocationLists(Buffer.from(pem))
  t.match(one, [{ nextUpdate: until.getTime() }])
  t.strictSame(readRevocationLists(block!.der), one)
  t.equal(readRevocationLists(Buffer.from(`two of them\r\n${pem}${await root.revoke([])}`)).length, 2)
  const broken = [
    Buffer.alloc(0),
    Buffer.from('text'),
    block!.der.subarray(0, 50),
    new X509Certificate(cert).raw,
  ]
  for (const bytes of broken) t.throws(() => readRevocationLists(bytes))
})

t.test('a self-signed pair whose key was lost with the power is made anew', async t => {
  const directory = t.testdir({ 'cert.pem': cert, 'key.pem': '' })
  const pair = await selfSignedPair({ directory, hosts: ['127.0.0.1'], years: 1, flag: '--auto-tls' })
  t.match(checkMaterial({ ...pair, ca: null, crl: null, dial: null }), { ok: true })
})

t.test('a self-signed certificate that expires is renewed without a restart', async t => {
  const { clientTls } = configOf('--listen-client-urls=https://127.0.0.1:0', '--auto-tls')
  const opened = await CertificateSource.open(clientTls!, t.testdir(), SILENT)
  if (!opened.ok) throw new Error(opened.reason)
  const source = opened.value
  t.teardown(() => source.close())
  const later = source.status.notAfter + 1000
  t.capture(Date, 'now', () => later)
  await source.reload()
  await source.reload()
  t.ok(source.status.notAfter > later)
  t.match(source.status, { reloads: 1, failedReloads: 0 })
})

t.test('a renewed peer certificate without clientAuth gets a warning', async t => {
  const directory = t.testdir({ 'ca.pem': authority.cert })
  const renew = async (...usages: ('serverAuth' | 'clientAuth')[]): Promise<void> => {
    const issued = await authority.issue({ name: 'member', hosts: ['127.0.0.1'], usages })
    writeFileSync(join(directory, 'member.pem'), issued.cert + issued.key)
  }
  await renew('serverAuth', 'clientAuth')
  const { peerTls } = configOf(
    '--listen-peer-urls=https://127.0.0.1:2380',
    `--peer-cert-file=${directory}/member.pem`,
    `--peer-key-file=${directory}/member.pem`,
    `--peer-trusted-ca-file=${directory}/ca.pem`,
  )
  const warnings: string[] = []
  const warn = (_: object, text: string): void => void warnings.push(text)
  const opened = await CertificateSource.open(peerTls!, directory, { ...SILENT, warn })
  if (!opened.ok) throw new Error(opened.reason)
  t.teardown(() => opened.value.close())
  t.notMatch(warnings.join(), /authentication/)
  await renew('serverAuth')
  await opened.value.reload()
  t.match(warnings.join(), /does not allow client authentication/)
})
