import { Bank } from '../../process/bank.js'
import { PACE_MS } from './workers.js'
import type { StartWorkload } from './workload.js'

/** Transfers between accounts must keep the total the same at every revision. */
export const startBank: StartWorkload = async ({ endpoints }) => {
  const bank = await Bank.open(endpoints, {
    names: 'abcdefgh'.split(''),
    workers: 3,
    prefix: 'bank/',
    paceMs: PACE_MS,
  })
  return {
    progress: () => bank.transfers,
    close: () => bank.abort(),
    async check() {
      const report = await bank.close()
      const stuck = report.failed.map(receipt => `transfer ${receipt} never succeeded`)
      return {
        checked: report.transfers,
        problems: [...stuck, ...report.wrongSums, ...report.wrongWatches],
        history: report,
      }
    },
  }
}
