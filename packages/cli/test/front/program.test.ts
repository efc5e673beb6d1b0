import { spawnSync } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { DEADLINE_MS } from '../process/until.js'

t.setTimeout(300_000)

const NEEDED = { address: 'keepalived', balancers: 'haproxy, nginx', dns: 'dnsmasq' }

for (const [name, programs] of Object.entries(NEEDED))
  t.test(`${name}.front fails with a clear message without ${programs}`, async t => {
    const file = fileURLToPath(new URL(`${name}.front.js`, import.meta.url))
    const { status, stdout, stderr } = spawnSync(process.execPath, [file], {
      env: { PATH: t.testdir() },
      encoding: 'utf8',
      timeout: DEADLINE_MS,
    })
    t.equal(status, 1)
    t.match(stdout + stderr, `not found on the PATH: ${programs}`)
  })
