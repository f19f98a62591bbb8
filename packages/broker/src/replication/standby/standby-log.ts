// A standby's replication, and its decisions when its log is not a prefix of the primary's.

import { crc32 } from 'node:zlib'
import type { Env } from '@apogee/env'
import { type HaDeps, HaSlave, type HaSlaveOptions } from '@apogee/ha'
import { STANDBY_ID_BASE } from '@apogee/protocol'
import type { LogConflicts } from '../log-conflicts.ts'
import { countPart, isRecordStart } from '../log-part.ts'
import type { Shortening } from '../shortening/plan-shortening.ts'
import { discardTables, type LogOwners } from '../shortening/shorten-log.ts'

/** A primary can lose this much in a power failure or a promotion of its slave. More suggests a restore. */
const DIVERGED_TAIL_BYTES = 64 << 20

interface StandbyLogDeps extends LogOwners {
  env: Env
  restart: (shortening?: Shortening) => void
}

export function standbyReplication(
  options: HaSlaveOptions,
  common: HaDeps & { onChange(): void },
  conflicts: LogConflicts,
  deps: StandbyLogDeps,
): HaSlave {
  const { identity, restart, siteFile, store } = deps
  const isReturning = (): boolean => siteFile.state.ownFrom >= 0
  const isOfReplicaSet = (): boolean =>
    !store.hasQueuedMessages || slave.masterStore?.replicaSetId === identity.replicaSetId
  const reseed = (): void => {
    const ownFrom = isReturning() ? siteFile.state.ownFrom : undefined
    restart({
      cause: 'behind',
      expiredBelow: slave.masterStore?.expiredBelow ?? 0,
      isCopy: true,
      ownFrom,
    })
  }
  // Standbys at different sites can have the same brokerId, and would replace each other's connections.
  // The address tells the copies of one store apart.
  const { brokerIP1, listenPort } = deps.config.values
  const brokerId = STANDBY_ID_BASE + (crc32(`${identity.storeId} ${brokerIP1}:${listenPort}`) >>> 4)
  const slave: HaSlave = new HaSlave(
    {
      ...options,
      isStandby: true,
      identity: { ...options.identity, brokerId },
      get divergedTailMax() {
        if (siteFile.state.formerStandbyOf !== undefined) return 0
        if (isReturning()) return Number.POSITIVE_INFINITY
        return Math.max(options.divergedTailMax, DIVERGED_TAIL_BYTES)
      },
    },
    {
      ...common,
      conflicts: {
        describe: (kind, from) => conflicts.ofSlave.describe(kind, from),
        skipsLog: () => discardTables(deps),
        mayReseed: (master) => isOfReplicaSet() && (isReturning() || conflicts.hasExpired(master)),
        reseed,
        onVerdict: (ours, masters) => {
          if (!isReturning() || !isOfReplicaSet()) conflicts.ofSlave.onVerdict(ours, masters)
          else if ((masters?.from ?? 0) >= siteFile.state.ownFrom) reseed()
          else restart({ cause: 'diverged', at: 0 })
        },
      },
      onDiverged: ({ at }) => void truncateStandby(at, deps),
      onVerified: conflicts.verified,
    },
  )
  return slave
}

/** Moves the log from `at` on to diverged/. Replication must have stopped. */
export async function truncateStandby(
  at: number,
  { restart, store }: Pick<StandbyLogDeps, 'restart' | 'store'>,
): Promise<void> {
  // If `at` lies inside a record, the logs diverged earlier, and truncating at `at` would destroy that record.
  if (!(await isRecordStart(store.replication, at))) return restart({ cause: 'diverged', at: 0 })
  const { countedTo, messages } = await countPart(store.replication, at, null)
  const hasMessages = messages > 0 || countedTo < store.replication.appended
  restart({ cause: hasMessages ? 'diverged' : 'control', at })
}
