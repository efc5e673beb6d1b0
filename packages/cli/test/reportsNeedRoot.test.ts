import t from 'tap'
import { KvorumError } from '@kvorum/client'
import { run } from '#src/run.js'
import { record } from './fakes.js'

t.test('a user who may not run doctor or events is told which role that takes', async t => {
  const denied = new KvorumError('ERR_KV_PERMISSION_DENIED', 'etcdserver: permission denied')
  const answers = { 'kvorum.v1.Report/Cluster': denied, 'kvorum.v1.Report/Events': denied }
  for (const command of ['doctor', 'events']) {
    const { io, err } = record({ answers })
    t.equal(await run(io, [command]), 1)
    t.equal(err(), 'Error: etcdserver: permission denied\nThis command needs the role root.', command)
  }
})
