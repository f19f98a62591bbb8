export { type Addresses, type Members, sameAddresses } from '@apogee/raft'
export { parseAllowedPeers } from './core/allowed-peers.ts'
export type { LinkLoad } from './core/link-meter.ts'
export { DISK_FULL, type DiskProblem, DiskWatch } from './disk-watch.ts'
export { HaMaster } from './master-slave/ha-master.ts'
export type {
  HaCommonOptions,
  HaMasterOptions,
  HaProtocol,
  HaSlaveOptions,
} from './master-slave/ha-options.ts'
export { type HaDeps, quietLogger } from './master-slave/ha-options.ts'
export { HaSlave, type HaTarget, type SlaveConflicts } from './master-slave/ha-slave.ts'
export type { HaPeerStatus, HaSlaveState, HaSlaveStatus } from './master-slave/ha-status.ts'
export type { MasterConflicts } from './master-slave/master-connection.ts'
export {
  type TailDamage,
  TailFetcher,
  type TailFetcherOptions,
  type TailSource,
} from './master-slave/tail-fetcher.ts'
export { PeerTrust } from './peer-trust.ts'
export { type ConvertedMember, isConvertedMember } from './raft/converted-members.ts'
export { LogRecords } from './raft/log-records.ts'
export type { Edits, MemberEdits } from './raft/member-edits.ts'
export type { PeerStatus } from './raft/peers.ts'
export { RaftNode } from './raft/raft-node.ts'
export { addMemberCommand } from './raft/raft-problems.ts'
export { checkRaftState, RAFT_STATE_MIRROR } from './raft/state-copies.ts'
export {
  forgetRaftGroup,
  isInRaftGroup,
  type LastPart,
  lastPartOf,
  leaveRaftGroup,
  raftSnapshotFrom,
  type StoreRole,
} from './raft/state-files.ts'
export type { TableDamage } from './raft/table-origin.ts'
export { WitnessNode, type WitnessOptions } from './raft/witness-node.ts'
