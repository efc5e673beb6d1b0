import { chmodSync, mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gunzipSync } from 'node:zlib'
import t from 'tap'
import { RotatedFile } from '#src/logFile.js'
import { consoleLine, createLogger } from '#src/logging.js'
import { refusal, run } from './configuration.js'
import { until } from './harness.js'

const linesOf = (file: string): string[] => readFileSync(file, 'utf8').trimEnd().split('\n')

t.test('logs: one JSON object per line, or text', async t => {
  const file = join(t.testdir(), 'log')
  const logger = createLogger({ level: 'info', format: 'json', destination: file })
  logger.debug({}, 'too much')
  logger.info({ port: 1 }, 'hello')
  logger.flush()
  await until(() => readFileSync(file, 'utf8').endsWith('\n'), 'the log line')
  const lines = linesOf(file)
  t.equal(lines.length, 1)
  t.match(JSON.parse(lines[0]!), { level: 'info', msg: 'hello', port: 1 })
  t.match(consoleLine(lines[0]!), /^\d{4}-.* INFO {2}hello port=1\n$/)
})

t.test('where the log goes, as etcd names it', async t => {
  const outputs = (...argv: string[]) => run(argv).config.logOutputs
  t.strictSame(outputs(), [2])
  t.strictSame(
    outputs('--log-outputs=default,stderr,systemd/journal,/dev/stderr'),
    [2],
    'names of one output',
  )
  t.strictSame(outputs('--log-output=stdout'), [1], "the flag's name in 3.4")
  t.strictSame(outputs('--log-outputs=stdout,/var/log/a.log'), [
    1,
    { path: '/var/log/a.log', rotation: null },
  ])
  t.match(run(['--log-level=PANIC', '--log-format=Console']).config, {
    logLevel: 'fatal',
    logFormat: 'console',
  })
  t.equal(run(['--debug']).config.logLevel, 'debug')
})

t.test('when a file is full: etcd’s settings', async t => {
  const files = ['--log-outputs=a.log', '--enable-log-rotation']
  const rotation = (...json: string[]) =>
    run([...files, ...json.map(text => `--log-rotation-config-json=${text}`)]).config.logOutputs[0]
  t.match(rotation(), { path: 'a.log', rotation: { bytesMax: 100 * 1024 ** 2, filesMax: 0, ageMsMax: 0 } })
  t.match(rotation('{"MaxSize": 1, "maxage": 7, "maxbackups": 3, "compress": true}'), {
    rotation: {
      bytesMax: 1024 ** 2,
      ageMsMax: 7 * 86_400_000,
      filesMax: 3,
      compress: true,
      localTime: false,
    },
  })
  t.match(refusal([...files, '--log-rotation-config-json={']), /^--log-rotation-config-json must be JSON/)
  t.match(refusal([...files, '--log-rotation-config-json={"maxsize":"big"}']), /must be JSON such as/)
  t.match(refusal(['--enable-log-rotation']), /^--enable-log-rotation needs a file in --log-outputs/)
})

t.test('several outputs get every line', async t => {
  const folder = t.testdir()
  const paths = [join(folder, 'one.log'), join(folder, 'made', 'two.log')]
  const logger = createLogger({
    level: 'info',
    format: 'json',
    outputs: paths.map(path => ({ path, rotation: null })),
  })
  logger.info({}, 'for both')
  logger.flush()
  for (const path of paths)
    t.match(
      linesOf(path).map(line => JSON.parse(line)),
      [{ msg: 'for both' }],
    )
  t.throws(
    () => createLogger({ level: 'info', format: 'json', outputs: [{ path: folder, rotation: null }] }),
    {
      code: 'EISDIR',
    },
  )
})

t.test('a full file is set aside, and only as many old ones are kept as there should be', async t => {
  const folder = t.testdir()
  const path = join(folder, 'node.log')
  writeFileSync(join(folder, 'node-of-somebody-else.log'), 'x')
  writeFileSync(join(folder, 'node-2020-01-01T00-00-00.000.log'), 'the oldest')
  mkdirSync(join(folder, 'node-2020.log'))
  const rotation = { bytesMax: 10, ageMsMax: 0, filesMax: 2, localTime: false, compress: true }
  const file = new RotatedFile(path, rotation)
  for (const text of ['12345678', 'abcdefgh', 'ABCDEFGH']) {
    file.makeRoom(text.length)
    writeFileSync(file.fd, text)
    await file.tidied
  }
  t.equal(readFileSync(path, 'utf8'), 'ABCDEFGH')
  const old = readdirSync(folder).filter(name => name.endsWith('.gz'))
  t.strictSame(
    old.sort().map(name => gunzipSync(readFileSync(join(folder, name))).toString()),
    ['12345678', 'abcdefgh'],
  )
  for (const name of old) t.match(name, /^node-\d{4}-\d\d-\d\dT\d\d-\d\d-\d\d\.\d{3}\.log\.gz$/)
  t.strictSame(
    readdirSync(folder)
      .filter(name => !old.includes(name))
      .sort(),
    ['node-2020.log', 'node-of-somebody-else.log', 'node.log'],
  )
  file.makeRoom(2)
  t.equal(readdirSync(folder).length, 5, 'it still has room')
})

t.test('old files are removed even if a newer one cannot be compressed', async t => {
  const [oldest, stuck] = ['node-2020-01-01T00-00-00.000.log', 'node-2021-01-01T00-00-00.000.log']
  // The directory makes the compression fail, as a full disk would.
  const folder = t.testdir({ 'node.log': 'full', [oldest]: 'a', [stuck]: 'b', [`${stuck}.gz.tmp`]: {} })
  const rotation = { bytesMax: 4, ageMsMax: 0, filesMax: 2, localTime: false, compress: true }
  const file = new RotatedFile(join(folder, 'node.log'), rotation)
  file.makeRoom(1)
  await file.tidied
  t.notOk(readdirSync(folder).includes(oldest))
  t.ok(readdirSync(folder).includes(stuck))
})

t.test('rotation keeps the permissions that the log file was given', async t => {
  const folder = t.testdir({ 'node.log': 'a full file' })
  const path = join(folder, 'node.log')
  chmodSync(path, 0o600)
  const rotation = { bytesMax: 10, ageMsMax: 0, filesMax: 0, localTime: false, compress: true }
  const file = new RotatedFile(path, rotation)
  file.makeRoom(1)
  await file.tidied
  t.strictSame(
    readdirSync(folder).map(name => statSync(join(folder, name)).mode & 0o777),
    [0o600, 0o600],
  )
})
