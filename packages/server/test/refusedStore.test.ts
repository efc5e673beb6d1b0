import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LOST_ENTRIES, REFUSAL_SENTENCES } from '@kvorum/node'
import type { NodeSetup } from '@kvorum/server'
import { previewServer } from '#src/checkConfig.js'
import { FakeNode } from './fakeNode.js'
import { configOf, running } from './harness.js'

/** Starts a server whose node stops for this reason. */
async function stopWith(dataDir: string, reason: string): Promise<void> {
  const setups: NodeSetup[] = []
  await using _ = await running([`--data-dir=${dataDir}`], {
    createNode: setup => {
      mkdirSync(join(dataDir, 'store-0'), { recursive: true })
      setups.push(setup)
      return Promise.resolve(new FakeNode())
    },
    fatal: () => undefined,
  })
  setups[0]!.fatal(reason)
}

for (const reason of [REFUSAL_SENTENCES.olderDirectory, REFUSAL_SENTENCES.copiedDirectory, LOST_ENTRIES]) {
  t.test(`no later start gets past this: ${reason.slice(0, 50)}`, async t => {
    const dataDir = t.testdir()
    await stopWith(dataDir, reason)
    await t.rejects(stopWith(dataDir, 'unused'), {
      message: /found to be an old copy.*kvorum member replace/,
    })
  })
}

t.test('check-config says that the member will not start', async t => {
  const dataDir = t.testdir()
  await stopWith(dataDir, LOST_ENTRIES)
  t.match(await previewServer(configOf(`--data-dir=${dataDir}`)), { ok: false, reason: /an old copy/ })
})

t.test('a member that stopped for another reason starts again', async t => {
  const dataDir = t.testdir()
  await stopWith(dataDir, 'The disk failed.')
  await t.resolves(stopWith(dataDir, 'The disk failed.'))
})
