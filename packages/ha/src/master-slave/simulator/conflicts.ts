import { demand } from '@apogee/base/testing/breach'
import type { HaLogPart, HaStoreNote } from '@apogee/protocol'
import type { SlaveConflicts } from '../ha-slave.ts'
import type { MasterConflicts } from '../master-connection.ts'
import type { SimNode } from './sim-node.ts'

// The broker's part when a slave's log is no prefix of its master's. All nodes of a history are of one replica set.

export function storeNoteOf({ index }: SimNode): HaStoreNote {
  const storeId = String(index).padStart(24, '0')
  return { storeId, replicaSetId: 'f'.repeat(24), address: '', takesBack: index === 0 }
}

/** `restart` starts the master again, so that it takes the log of a slave that is ahead. */
export function masterConflicts(master: SimNode, restart: () => void): MasterConflicts {
  return {
    onVerdict: (_brokerId, { kind, part }) => {
      const { appended, minOffset } = master.replication
      if (kind === 'ahead' && (appended === part.from || appended === minOffset)) restart()
      return Promise.resolve(partOf(master, minOffset))
    },
    recoversTailFrom: () =>
      demand(false, 'a slave that sends verdicts was taken for an old one') as never,
  }
}

/** `reseed` empties the slave's log. */
export function slaveConflicts(slave: SimNode, reseed: () => void): SlaveConflicts {
  return {
    mayReseed: () => true,
    reseed,
    describe: (_kind, from) => Promise.resolve(partOf(slave, from)),
    onVerdict: () => {},
  }
}

function partOf({ replication }: SimNode, from: number): HaLogPart {
  const end = Math.max(from, replication.written)
  return { from, end, messages: 0, countedTo: from, firstMs: 0, lastMs: 0 }
}
