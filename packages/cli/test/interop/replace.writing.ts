import { renameSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { kvorumAsEtcd, type Place } from '../process/places.js'
import { skipWithoutEtcd, temporaryDirectory } from '../process/realEtcd.js'
import {
  allThere,
  APP,
  clientOf,
  etcdOf,
  restored,
  ROOT,
  SOME,
  stopEtcd,
  unnoticed,
  webTokens,
} from '../process/replacement.js'
import { steadyClients } from '../process/steadyClients.js'

t.setTimeout(600_000)

/** The directory whose log ends at the highest term, and there at the last entry. */
async function ahead(t: Test, places: readonly Place[], old: (place: Place) => string): Promise<string> {
  const ends: { from: string; term: number; entry: number }[] = []
  for (const place of places) {
    const said = await restored(t, place, old(place), `--data-dir=${place.dataDir}.tried`)
    const [, term, entry] = /ends at term (\d+), entry (\d+)/.exec(said) ?? []
    ends.push({ from: old(place), term: Number(term), entry: Number(entry) })
  }
  return ends.sort((a, b) => b.term - a.term || b.entry - a.entry)[0]!.from
}

t.test(
  'a cluster of etcd becomes one of kvorum while its clients write',
  { skip: skipWithoutEtcd },
  async t => {
    const directory = temporaryDirectory(t)
    const { places, endpoints } = await etcdOf(t, directory, [webTokens(directory)])
    const clients = await steadyClients(t, endpoints, APP, true)
    const { writer } = clients
    writer.go()
    await writer.wrote(SOME)

    await stopEtcd(places)
    const old = ({ dataDir }: Place): string => `${dataDir}.old`
    for (const place of places) renameSync(place.dataDir, old(place))
    const source = await ahead(t, places, old)
    for (const place of places) await restored(t, place, source)
    const programs = kvorumAsEtcd(join(directory, 'bin'))
    for (const place of places) place.start(programs)
    for (const place of places) await place.healthy()

    await writer.wrote(SOME)
    await writer.pause()
    await unnoticed(t, clients)
    await allThere(t, clientOf(t, endpoints, ROOT), writer)
  },
)
