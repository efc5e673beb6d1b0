import type { LogPort } from '@kvorum/node'
import type { LogStore } from '@kvorum/storage'
import type { ClientRoom } from './clientRoom.js'

/** The log as a node's port. When the disk is full, the reserve is given up step by step, to what is essential only. */
export function logPort(log: LogStore, room: ClientRoom): LogPort {
  return {
    append: async order => {
      for (;;) {
        if ((await log.append(order)) === 'written') return 'durable'
        // The first step is given up in any case: that it can be taken back will show that there is room.
        if (!(await log.drawReserve()) || !order.essential) return 'noSpace'
      }
    },
    read: async (group, from, to, bytesMax) => {
      const read = await log.readEntries(group, from, to, bytesMax)
      return read.ok ? read.entries : { damaged: read.damage }
    },
    hasRoom: async () => (await room.isThere()) && (await log.restoreReserve()) === 'written',
    purge: async () => {
      while ((await log.purge()).written === 'noSpace' && (await log.drawReserve()));
    },
    cover: async () => {
      await log.cover()
    },
    close: () => log.close(),
  }
}
