// Derives, without I/O, the roles of a starting broker for its store, its tables and its Raft group.

import type { StoreRole } from '@apogee/ha'
import type { OpenRole } from '@apogee/store'
import type { BrokerConfigValues } from '../config/config-table.ts'
import type { RepairRole } from '../persist/damage-policy.ts'
import type { ReplicaState } from '../replication/replica-state.ts'

/** The role of this run, once the site's state has been applied to the settings. A standby is a slave. */
export interface ConfiguredRole {
  readonly isRaft: boolean
  readonly isSlave: boolean
}

/** These are known before the store opens. */
export interface RoleFacts extends ConfiguredRole {
  readonly replicaState: Pick<ReplicaState, 'absent' | 'slaves' | 'wasSlave'>
}

export interface StoreRoleFacts {
  /** The broker was a standby, and its log and tables are those of the promoted site. */
  readonly isFounder: boolean
  readonly logEnd: number
  /** There are topics or groups other than the system's. */
  readonly hasUserTables: boolean
  /** See ReplicaState. */
  readonly wasSlave: boolean
  readonly isConverted: boolean
}

export function configuredRoleOf(
  values: Pick<BrokerConfigValues, 'brokerRole' | 'enableDLegerCommitLog'>,
): ConfiguredRole {
  return { isRaft: values.enableDLegerCommitLog, isSlave: values.brokerRole === 'SLAVE' }
}

export function openRoleOf(
  { isRaft, isSlave, replicaState }: RoleFacts,
  hasOtherSite: boolean,
): OpenRole {
  const { absent, slaves, wasSlave } = replicaState
  if (isRaft) return 'member'
  if (isSlave || slaves?.length) return 'replicated'
  if (hasOtherSite || wasSlave || absent.size > 0) return 'remote'
  return slaves === null ? 'unknown' : 'alone'
}

/** `isInGroup`: the store has the state of a Raft group, and has not run outside it since. */
export function repairRoleOf(
  { isRaft, isSlave, replicaState }: RoleFacts,
  isInGroup: boolean,
): RepairRole {
  if (isRaft) return isInGroup ? 'member' : 'single'
  if (isSlave) return 'slave'
  return replicaState.slaves?.length ? 'master' : 'single'
}

export function storeRoleOf(facts: StoreRoleFacts): StoreRole {
  if (facts.isFounder) return 'master'
  if (facts.logEnd === 0 && !facts.hasUserTables) return 'empty'
  return facts.wasSlave || facts.isConverted ? 'slave' : 'master'
}
