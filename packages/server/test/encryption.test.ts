import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { open } from 'node:fs/promises'
import { join } from 'node:path'
import t from 'tap'
import type { KvNode } from '@kvorum/model'
import { plainFile } from '@kvorum/backup'
import { createClusterNode, EncryptedWriter, nodeSetup, SILENT, withRecovery } from '@kvorum/server'
import { parseKeys } from '#src/encryption/keyFile.js'
import { openEncrypted } from '#src/encryption/encryptedFile.js'
import { FileCipher } from '#src/encryption/passingCipher.js'
import { freePort } from './freePort.js'
import { configOf, until } from './harness.js'
import { countKeys, putKey } from './memberCalls.js'

t.setTimeout(180_000)

t.test('Keys as people save them', async t => {
  const [one, two] = [randomBytes(32), randomBytes(32)]
  const [base64, hex] = [one.toString('base64'), two.toString('hex')]
  const text = `# the key of the kitchen\r\n\r\n  ${base64}\r\n${hex.toUpperCase()} # before 2025\r\n`
  const forms: readonly (readonly [string, Uint8Array | string, readonly Uint8Array[]])[] = [
    ['two keys with comments and empty lines', text, [one, two]],
    ['a byte order mark', `\ufeff${base64}\n`, [one]],
    ['UTF-16, as Windows saves it', Buffer.from(`\ufeff${text}`, 'utf16le'), [one, two]],
    ['no line end', hex, [two]],
    ['for URLs, without the sign at the end', one.toString('base64url'), [one]],
    ['the same key twice', `${base64}\n${one.toString('hex')}`, [one]],
    ['the key as it is', one, [one]],
  ]
  for (const [name, content, expected] of forms) {
    const keys = parseKeys(Buffer.from(content))
    t.same(keys.ok ? keys.value.map(key => Buffer.from(key)) : keys.reason, expected, name)
  }
  const refused: readonly (readonly [string, Uint8Array | string, RegExp])[] = [
    ['an empty file', '\n', /^has no key\. Create one: openssl/],
    ['a password', 'correct horse battery staple', /^has no key on line 1\./],
    ['a key of 16 bytes', `${base64}\n${'ab'.repeat(16)}\n`, /on line 2\. A key is 32 bytes/],
    ['something else', randomBytes(900), /^(is neither text|has no key)/],
  ]
  for (const [name, content, reason] of refused) {
    const keys = parseKeys(Buffer.from(content))
    t.match(keys, { ok: false, reason }, name)
    t.notOk(!keys.ok && keys.reason.includes('horse'), 'secrets are not repeated')
  }
})

const filesBelow = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter(entry => entry.isFile())
    .map(entry => join(entry.parentPath, entry.name))

const readable = (folder: string): string[] =>
  filesBelow(folder).filter(file => /customer|Lovelace/.test(readFileSync(file, 'latin1')))

t.test('A member: encrypted while it has data, opened again, with another key, by no other', async t => {
  const folder = t.testdir()
  const [dataDir, keyFile] = [join(folder, 'data'), join(folder, 'keys')]
  const peer = `http://127.0.0.1:${await freePort()}`
  const own = [
    '--name=n',
    `--data-dir=${dataDir}`,
    `--listen-peer-urls=${peer}`,
    `--initial-cluster=n=${peer}`,
  ]
  const fast = [`--initial-advertise-peer-urls=${peer}`, '--election-timeout=100', '--heartbeat-interval=20']
  const said: string[] = []
  const logger = { ...SILENT, info: (_: object, text: string): void => void said.push(text) }
  const start = async (...more: string[]): Promise<KvNode> => {
    said.length = 0
    const fail = (reason: string): void => void t.fail(reason)
    const node = await createClusterNode(nodeSetup(configOf(...own, ...fast, ...more), logger, fail))
    await until(() => node.status().ready, 'the node')
    return node
  }
  const encrypted = `--encryption-key-file=${keyFile}`
  const [first, second] = [randomBytes(32).toString('hex'), randomBytes(32).toString('base64')]

  let node = await start()
  for (let i = 0; i < 50; i++) await putKey(node, `customer/${i}`, Buffer.from(`Ada Lovelace ${i}`))
  await node.stop()
  t.ok(readable(dataDir).length > 0)

  writeFileSync(keyFile, first)
  node = await start(encrypted)
  t.equal(await countKeys(node), 50)
  t.ok(said.includes('The state store is encrypted'))
  await putKey(node, 'customer/50', Buffer.from('Ada Lovelace 50'))
  t.same(readable(dataDir), [], 'what was there before is encrypted, too')

  writeFileSync(`${keyFile}.new`, `${second}\n${first}\n`)
  renameSync(`${keyFile}.new`, keyFile)
  await until(() => said.some(text => /encrypted with the new key from now on/.test(text)), 'the new key')
  await putKey(node, 'customer/51', Buffer.from('Ada Lovelace 51'))
  await node.stop()

  await t.rejects(start(), { name: 'StartError', message: /is encrypted/ })
  await t.rejects(start(encrypted, '--level=5'), { message: /needs --level 6 or higher/ })
  writeFileSync(keyFile, first)
  await t.rejects(start(encrypted), {
    message: /does not have the key that this data directory was encrypted with/,
  })
  // A recovery reads several directories, whose keys may differ.
  for (const file of ['', keyFile])
    await t.rejects(
      withRecovery({ directories: [dataDir], keyFile: file, upTo: null }, () => Promise.resolve()),
      { message: `${dataDir}: ` },
      'the directory that cannot be opened is named',
    )
  writeFileSync(keyFile, second)
  // Ended between the two renames, when the encrypted store has no place yet.
  const state = join(dataDir, 'store-0', 'state')
  renameSync(state, `${state}-encrypting`)
  writeFileSync(join(dataDir, 'store-0', 'encryption-keys.json'), '{"format":1,"keys":[{"num')
  node = await start(encrypted)
  t.equal(await countKeys(node), 52, 'the old key is not needed, and a copy has the data keys')
  await node.stop()
  const keys = join(dataDir, 'store-0', 'encryption-keys.json')
  writeFileSync(
    keys,
    readFileSync(keys, 'utf8').replace(/(?<="secret": ")./, sign => (sign === 'A' ? 'B' : 'A')),
  )
  node = await start(encrypted)
  t.equal(await countKeys(node), 52, 'the copy also makes up for a single changed character')
  await node.stop()
  t.same(readable(dataDir), [])
})

t.test('An encrypted file is read at any place, and not at all where something was changed', async t => {
  const path = join(t.testdir(), 'file')
  const [master, other] = [randomBytes(32), randomBytes(32)]
  for (const length of [2, 65_536, 65_537, 300_000]) {
    const text = randomBytes(length)
    const handle = await open(path, 'w+')
    const writer = new EncryptedWriter(handle, master)
    for (let at = 0; at < length; at += 50_000) await writer.write(text.subarray(at, at + 50_000))
    await writer.end()
    const { size } = await handle.stat()
    t.match(await openEncrypted(plainFile(handle, size), []), /is encrypted/)
    t.match(await openEncrypted(plainFile(handle, size), [other]), /with a key that is not in/)
    const file = await openEncrypted(plainFile(handle, size), [other, master])
    if (file === null || typeof file === 'string') throw new Error(`${file}`)
    t.equal(file.size, length)
    for (const [at, count] of [
      [0, length],
      [length - 1, 10],
      [Math.floor(length / 2), 70_000],
    ] as const)
      t.ok((await file.read(at, count)).equals(text.subarray(at, at + count)), `${count} bytes at ${at}`)
    await handle.truncate(size - 1)
    t.match(await openEncrypted(plainFile(handle, size - 1), [master]), /incomplete/, 'cut off')
    if (length > 65_536) {
      await handle.write(Buffer.of(text[100]! ^ 1), 0, 1, 77 + 12 + 100)
      await t.rejects(file.read(0, 65_536), { name: 'DamagedFileError' }, 'changed')
    }
    await file.close()
  }
})

t.test('A file for the moment is turned back at any place', async t => {
  const cipher = new FileCipher()
  const text = randomBytes(10_000)
  const bytes = Buffer.concat([
    cipher.turn(text.subarray(0, 4096), 0),
    cipher.turn(text.subarray(4096), 4096),
  ])
  t.notOk(bytes.equals(text))
  for (const at of [0, 1, 15, 16, 4095, 4097, 9999])
    t.ok(cipher.turn(bytes.subarray(at), at).equals(text.subarray(at)), `from ${at}`)
})
