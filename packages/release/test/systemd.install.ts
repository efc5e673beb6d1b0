import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { emptyFolder, ROOT } from './installed.js'

t.setTimeout(300_000)

const UNIT = join(ROOT, 'packages/release/debian/kvorum.service')
const POSTINST = join(ROOT, 'packages/release/debian/postinst')
const SYSTEMD = '/usr/lib/systemd/systemd'
/** What every service wants to be there, and what a manager of this one alone has no use for. */
const TARGETS = ['sysinit', 'basic', 'shutdown', 'network-online', 'multi-user']
const LOOK_MS = 100
const LOOKS = 600

const canStart = existsSync(SYSTEMD) && process.getuid?.() === 0 && existsSync('/sys/fs/cgroup/systemd')
const skip = canStart ? false : 'it needs systemd, its control groups, and root'

/** What there is to see of this machine is read-only, and folders that systemd writes to are its own. */
const boot = (folder: string): string => `set -e
mount --make-rprivate /
mount -t tmpfs none /run
cp -r '${folder}' /run/test
chmod 755 /run/test
# The service sees neither /tmp nor /home, where the checkout may be.
mkdir /run/test/checkout
mount --rbind '${ROOT}' /run/test/checkout
for place in /sys/fs/cgroup /tmp /var/lib /var/log /var/tmp; do mount -t tmpfs none $place; done
mkdir /sys/fs/cgroup/systemd
mount -t cgroup -o none,name=systemd cgroup /sys/fs/cgroup/systemd
mount --bind /proc/sys /proc/sys
mount -o remount,bind,ro /proc/sys
for file in passwd group; do mount --bind /run/test/$file /etc/$file; done
mount -o remount,bind,ro /
ip link set lo up
export container=test SYSTEMD_UNIT_PATH=/run/test/units
export SYSTEMD_GENERATOR_PATH=/run/test SYSTEMD_ENVIRONMENT_GENERATOR_PATH=/run/test
exec ${SYSTEMD} --system --unit=basic.target --show-status=no --log-target=null
`

/** A systemd that manages nothing but this service, in namespaces of its own. What it returns runs a script beside it. */
function startSystemd(t: Test): (script: string) => string {
  const folder = emptyFolder(t)
  const units = join(folder, 'units')
  mkdirSync(units)
  for (const target of TARGETS)
    writeFileSync(join(units, `${target}.target`), '[Unit]\nDefaultDependencies=no\n')
  const command = '/run/test/checkout/packages/cli/bin/kvorum.js'
  writeFileSync(join(folder, 'kvorum'), `#!/bin/sh\nexec '${process.execPath}' '${command}' "$@"\n`, {
    mode: 0o755,
  })
  const unit = readFileSync(UNIT, 'utf8')
    .replace('/usr/bin/kvorum', '/run/test/kvorum')
    .replace('WatchdogSec=30', 'WatchdogSec=3')
  writeFileSync(join(units, 'kvorum.service'), unit)
  writeFileSync(join(folder, 'postinst'), readFileSync(POSTINST, 'utf8').replace('timeout 90', 'timeout 3'))
  for (const [file, line] of [
    ['passwd', 'kvorum:x:64123:64123::/:/bin/false\n'],
    ['group', 'kvorum:x:64123:\n'],
  ] as const) {
    cpSync(`/etc/${file}`, join(folder, file))
    writeFileSync(join(folder, file), line, { flag: 'a' })
  }
  const group = `/sys/fs/cgroup/systemd/kvorum-test-${process.pid}`
  mkdirSync(group)
  const kinds = ['pid', 'mount', 'uts', 'ipc', 'net', 'cgroup'].map(kind => `--${kind}`)
  const script = `echo $$ >${group}/cgroup.procs; exec unshare ${kinds.join(' ')} --fork --mount-proc --kill-child sh -c "$BOOT"`
  const outside = spawn('sh', ['-c', script], {
    env: { PATH: process.env['PATH'], BOOT: boot(folder) },
    stdio: 'ignore',
  })
  t.teardown(async () => {
    const ended = new Promise(resolve => outside.once('exit', resolve))
    outside.kill('SIGKILL')
    await ended
    await waitFor(() => {
      const folders = execFileSync('find', [group, '-depth', '-type', 'd'], { encoding: 'utf8' })
      for (const each of folders.trim().split('\n')) rmdirSync(each)
      return true
    })
  })
  return inside => {
    const [pid] = readFileSync(`/proc/${outside.pid}/task/${outside.pid}/children`, 'utf8').split(' ')
    const room = ['--target', pid!, '--mount', '--pid', '--net', '--ipc', '--uts', '--cgroup']
    // tap gives every child a NODE_OPTIONS that names files of the checkout, which may be hidden in there.
    return execFileSync('nsenter', [...room, 'sh', '-ec', `unset NODE_OPTIONS; ${inside}`], {
      encoding: 'utf8',
      timeout: 60_000,
      stdio: 'pipe',
    })
  }
}

async function waitFor(condition: () => boolean): Promise<void> {
  for (let looks = 0; ; looks++) {
    try {
      if (condition()) return
    } catch (error) {
      if (looks === LOOKS) throw error
    }
    if (looks === LOOKS) throw new Error('waited in vain')
    await new Promise(resolve => setTimeout(resolve, LOOK_MS))
  }
}

t.test('the unit is right, and leaves the service few rights', { skip }, t => {
  const folder = emptyFolder(t)
  const unit = join(folder, 'kvorum.service')
  writeFileSync(unit, readFileSync(UNIT, 'utf8').replace('/usr/bin/kvorum', process.execPath))
  const verified = spawnSync('systemd-analyze', ['verify', unit], { encoding: 'utf8' })
  t.match(verified, { status: 0, stderr: '' })
  const judged = spawnSync('systemd-analyze', ['security', '--offline=true', '--threshold=25', unit])
  t.equal(judged.status, 0, 'at most 2.5 of 10 points of exposure')
  t.end()
})

t.test(
  'a real systemd starts the service, starts it again when it hangs, and stops it',
  { skip },
  async t => {
    const run = startSystemd(t)
    const shown = (property: string): string =>
      run(`systemctl show --property=${property} --value kvorum`).trim()
    await waitFor(() => run('systemctl is-active basic.target').trim() === 'active')
    run('systemctl start kvorum')
    t.equal(run('/run/test/kvorum put a b').trim(), 'OK', 'it serves when the start is over')
    const process = shown('MainPID')
    run(`kill -STOP ${process}`)
    await waitFor(() => shown('NRestarts') === '1' && shown('ActiveState') === 'active')
    t.not(shown('MainPID'), process)
    t.match(run('/run/test/kvorum get a'), 'a\nb', 'with its data')
    run('systemctl stop kvorum')
    t.match([shown('Result'), shown('ExecMainStatus')], ['success', '0'])
  },
)

t.test('a package upgrade finishes although the cluster has no majority', { skip }, async t => {
  const run = startSystemd(t)
  const shown = (property: string): string =>
    run(`systemctl show --property=${property} --value kvorum`).trim()
  await waitFor(() => run('systemctl is-active basic.target').trim() === 'active')
  const members = 'default=http://localhost:2380,b=http://localhost:2381,c=http://localhost:2382'
  run(`systemctl set-environment KVORUM_INITIAL_CLUSTER=${members}; systemctl start --no-block kvorum`)
  await waitFor(() => shown('MainPID') !== '0')
  const before = shown('MainPID')
  t.match(run('sh /run/test/postinst configure 0.0.1 2>&1'), 'is not serving yet')
  await waitFor(() => !['0', before].includes(shown('MainPID')))
  t.equal(shown('ActiveState'), 'activating', 'the restarted member keeps waiting for the others')
})
