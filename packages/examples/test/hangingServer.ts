import type { KvorumClient } from 'kvorum'
import type { Simulation } from 'kvorum/testing'

/** A client that writes as it does with etcd: without a session, and to each server in turn. */
export const connectAsToEtcd = ({ connect }: Simulation): KvorumClient =>
  connect({ exactlyOnce: false, toLeader: false, timeoutMs: 1_000 })

/** Runs `work` while a follower hangs. Afterwards, the follower handles the requests that it was sent. */
export async function whileOneHangs(
  { faults, clock }: Simulation,
  work: () => Promise<unknown>,
): Promise<void> {
  faults.pause(faults.nodes.find(node => node !== faults.leader)!)
  await work()
  faults.heal()
  await clock.sleep(2_000)
}
