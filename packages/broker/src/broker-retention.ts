// Connects the parts of a broker that reference records of the log with the store's retention.

import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import type { RemotingClient } from '@apogee/remoting'
import type { LogUser, MessageStore } from '@apogee/store'
import type { BrokerConfig } from './config/broker-config.ts'
import type { BrokerOuterApi } from './name-servers/broker-outer-api.ts'
import { LogUsers } from './replication/log-users.ts'
import { type MasterService, MasterServices } from './replication/master-services.ts'
import { CommitWatch } from './replication/raft/commit-watch.ts'
import { FullDiskTransfer } from './replication/raft/full-disk-transfer.ts'
import type { RaftMember } from './replication/raft/raft-member.ts'
import { RaftReferences, type SnapshotPlace } from './replication/raft/raft-references.ts'

/** References the whole log from the opening of the store until the services can tell what they need. */
export const STARTING: LogUser = {
  release: () => false,
  reference: () => ({ kind: 'broker startup', count: 0, untilMs: null }),
}

interface RetentionDeps {
  store: MessageStore
  clock: Clock
  log: Logger
  replicas: Pick<RemotingClient, 'invoke'>
  outer: Pick<BrokerOuterApi, 'master' | 'pauseWrites'>
  raft: RaftMember | null
  snapshot: SnapshotPlace
}

/** Makes the store ask `services` and the Raft group before it deletes a file. */
export function withRetention(
  config: BrokerConfig,
  services: readonly MasterService[],
  deps: RetentionDeps,
): { masterServices: MasterServices; logUsers: LogUsers } {
  const { raft, outer, store } = deps
  const ofLeader =
    raft === null
      ? []
      : [
          new FullDiskTransfer({ ...deps, member: raft }),
          new CommitWatch(config, { ...deps, node: raft.node }),
        ]
  const masterServices = new MasterServices(
    [...services, ...ofLeader],
    deps.clock,
    store.reads.hung,
  )
  const logUsers = new LogUsers(config, {
    ...deps,
    masterServices,
    raft: raft && new RaftReferences({ ...deps, node: raft.node, tables: raft.tables }),
    masterAddress: () =>
      raft === null ? (outer.master.addresses?.masterAddr ?? null) : raft.node.leaderAddress,
  })
  store.releaseBy(logUsers.find)
  return { masterServices, logUsers }
}
