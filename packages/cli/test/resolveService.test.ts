import { createSocket } from 'node:dgram'
import { Resolver } from 'node:dns/promises'
import { once } from 'node:events'
import t from 'tap'
import { resolveService } from '#src/resolveService.js'

t.test('a lookup at a silent name server ends with the timeout of the command', async t => {
  const silent = createSocket('udp4').bind(0, '127.0.0.1')
  t.teardown(() => void silent.close())
  await once(silent, 'listening')
  const resolver = new Resolver()
  resolver.setServers([`127.0.0.1:${silent.address().port}`])
  await t.rejects(resolveService('_etcd-client._tcp.example.test', 50, resolver), {
    message:
      'the SRV records _etcd-client._tcp.example.test cannot be looked up: no name server answered within 50 ms (--command-timeout)',
  })
})
