import t from 'tap'
import { createStrangerLog } from '#src/driver/strangerLog.js'

t.test('each problem of a host is logged once a minute', async t => {
  const lines: object[] = []
  let now = 0
  const log = createStrangerLog({ warn: facts => lines.push(facts) }, () => now)
  for (; now < 90_000; now += 300) log(`10.0.0.1:${30_000 + now / 300}`, 'no TLS')
  log('10.0.0.1:1', 'another cluster')
  log('10.0.0.2:1', 'no TLS')
  t.strictSame(lines, [
    { remote: '10.0.0.1:30000', problem: 'no TLS' },
    { remote: '10.0.0.1:30200', problem: 'no TLS' },
    { remote: '10.0.0.1:1', problem: 'another cluster' },
    { remote: '10.0.0.2:1', problem: 'no TLS' },
  ])
})
