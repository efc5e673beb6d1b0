import { KeyObject, webcrypto } from 'node:crypto'
import { connect } from 'node:tls'
import t from 'tap'
import { SILENT } from '@kvorum/server'
import { Certificates } from './certificates.js'
import { running, until } from './harness.js'

/** Certificate and key in one text. They fit each other, but OpenSSL does not serve with so small a key. */
async function weakPair(): Promise<string> {
  await import('reflect-metadata')
  const { X509CertificateGenerator } = await import('@peculiar/x509')
  const algorithm = {
    name: 'RSASSA-PKCS1-v1_5',
    hash: 'SHA-256',
    modulusLength: 512,
    publicExponent: Uint8Array.of(1, 0, 1),
  }
  const keys = await webcrypto.subtle.generateKey(algorithm, true, ['sign', 'verify'])
  const wish = { name: 'CN=weak', keys, signingAlgorithm: algorithm }
  const certificate = await X509CertificateGenerator.createSelfSigned(wish, webcrypto)
  const key = KeyObject.from(keys.privateKey).export({ type: 'pkcs8', format: 'pem' }) as string
  return `${certificate.toString('pem')}\n${key}`
}

const nameShownAt = (port: number): Promise<unknown> =>
  new Promise((resolve, reject) => {
    const socket = connect({ port, host: '127.0.0.1', rejectUnauthorized: false }, () => {
      resolve(socket.getPeerCertificate().subject.CN)
      socket.destroy()
    }).on('error', reject)
  })

t.test('a new certificate that TLS refuses leaves the old one in use', async t => {
  const files = await Certificates.create()
  t.teardown(() => files.remove())
  const { cert, key } = await files.issue('good')
  const both = files.write('both.pem', cert + key)
  const warned: string[] = []
  const logger = { ...SILENT, warn: (facts: object) => void warned.push(JSON.stringify(facts)) }
  const flags = ['--listen-client-urls=https://127.0.0.1:0', `--cert-file=${both}`, `--key-file=${both}`]
  await using server = await running(flags, { logger })
  files.write('both.pem', await weakPair())
  await until(() => warned.some(line => /both\.pem cannot be used.*key too small/.test(line)), 'a warning')
  t.equal(await nameShownAt(server.port), 'good')
})
