export { isBadPlace } from './bad-place.ts'
export { checkStore, type StoreCheckJob, type StoreCheckResult } from './check/check-store.ts'
export type { Finding } from './check/findings.ts'
export { readOnlyDisk } from './check/read-only-disk.ts'
export { storedFileSizes } from './check/stored-file-sizes.ts'
export { readCheckpoints } from './checkpoint/apogee-checkpoint.ts'
export { hasApacheRun, markLock } from './checkpoint/lock-mark.ts'
export {
  type AckSink,
  isStored,
  NOT_KNOWN,
  NOT_STORED_DISK_FULL,
  STORE_FAILED,
  STORED,
  STORED_FLUSH_TIMEOUT,
  STORED_NO_SLAVE,
  STORED_SLAVE_TIMEOUT,
} from './commit-log/ack-queue.ts'
export { type CheckedRanges, readCheckedRanges } from './commit-log/checked-ranges.ts'
export {
  APPEND_BUSY,
  APPEND_DISK_FULL,
  APPEND_OK,
  APPEND_PROPERTIES_TOO_LARGE,
  APPEND_TOO_LARGE,
  APPEND_UNAVAILABLE,
  type AppendRoom,
  type AppendStatus,
  ROOM_FLOOR,
  ROOM_MESSAGES,
  ROOM_RESERVE,
} from './commit-log/commit-log-options.ts'
export { holeEndOf } from './commit-log/hole-record.ts'
export { judgeRecord } from './commit-log/judge-record.ts'
export { RECORD_SIZE_MAX } from './commit-log/plausible-record.ts'
export { RecordDraft } from './commit-log/record-draft.ts'
export { HEAD_SIZE, hasRecordMagic, headsIn, lastHead } from './commit-log/record-heads.ts'
export { CONFIG_CHECKSUMS, ConfigChecksums } from './config-file/config-checksums.ts'
export { ConfigFile, type ConfigText } from './config-file/config-file.ts'
export { reasonOf } from './config-file/damage-log.ts'
export {
  type DamagePolicy,
  type FileState,
  isMismatch,
  isWellFormed,
} from './config-file/file-state.ts'
export { readIfPossible, readWhole } from './config-file/read-config.ts'
export { type ApacheQueues, readApacheQueues } from './consume-queue/apache-queues.ts'
export { ConsumeQueue, type QueueWaiter } from './consume-queue/consume-queue.ts'
export { hasQueue } from './consume-queue/layout.ts'
export { QueueUnits } from './consume-queue/queue-units.ts'
export { SUMS_FILE } from './consume-queue/sums-file.ts'
export type { Conversion, Converted } from './convert/conversion.ts'
export { convertStore } from './convert/convert-store.ts'
export {
  DAMAGE_KINDS,
  type Damage,
  type DamageKind,
  DamageReport,
  type LostMessages,
  type OpenDamage,
} from './damage-report.ts'
export {
  isTimerCode,
  TIMER_DELAYS,
  TIMER_RECALLS,
  TIMER_ROLLED,
  timerCodeOf,
  timerFlags,
  timerOutMs,
} from './dispatch/timer-code.ts'
export { readAt } from './file-access.ts'
export { prepareFolders, removeTree } from './folders.ts'
export { findDamagedIndexFiles, type IndexFileDamage } from './index-file/check-closed-index.ts'
export { fileSizeOf as indexFileSize } from './index-file/layout.ts'
export type { Pace, ScrubCheck, ScrubStatus } from './integrity/scrub.ts'
export { decodeJsonLine, encodeJsonLine } from './json-line.ts'
export { closedLogRange } from './lifecycle/closed-log-range.ts'
export type { RecoveryReport } from './lifecycle/recover-store.ts'
export {
  REHEARSAL_MARK,
  type RehearsalMark,
  readRehearsalMark,
  writeRehearsalMark,
} from './lifecycle/rehearsal-mark.ts'
export { markLogSynced } from './lifecycle/restored-store.ts'
export type { StoreDeps } from './lifecycle/store-parts.ts'
export { lockStore } from './lifecycle/store-parts.ts'
export {
  discardClosedLog,
  type LogTruncation,
  truncateClosedLog,
} from './lifecycle/truncate-closed-log.ts'
export { MessageStore } from './message-store.ts'
export { type MessageStoreOptions, messageStoreDefaults } from './options.ts'
export type { RaftLog } from './raft-log.ts'
export { unitAt } from './read/find-offset.ts'
export { GetResult } from './read/get-message.ts'
export type { GetQuery, GetStatus, MessageFilter } from './read/get-query.ts'
export type { KeyQueryResult } from './read/query-messages.ts'
export type { RecordPlaces } from './read/read-records.ts'
export {
  UNREADABLE_MAX_MS,
  UNREADABLE_START_MS,
  UnreadableRecords,
  UnreadableWait,
} from './read/unreadable-records.ts'
export { isReplicated, type OpenRefusal, type OpenRole, planOpen } from './recovery/plan-open.ts'
export { readStoreFacts } from './recovery/store-facts.ts'
export { RESTORE_FOLDER } from './recovery/unfinished-restore.ts'
export type { FetchCopy } from './repair/range-copies.ts'
export {
  type LogReplication,
  REPLICA_GAP,
  REPLICA_MALFORMED,
  REPLICA_OK,
  REPLICA_UNAVAILABLE,
  type ReplicaStatus,
  type ReplicaWriter,
  readForCopy,
} from './replication/log-replication.ts'
export type { FileExpiry } from './retention/forecast.ts'
export type { LogReference, LogUser } from './retention/log-references.ts'
export type { RetentionOptions } from './retention/retention.ts'
export type { DeletedRange } from './retention/retention-watch.ts'
export type { DiskLoad, DiskStatus } from './schedule/disk-load.ts'
export { READ_PURPOSES, ReadFor, type ReadPurpose } from './schedule/read-owner.ts'
export type { StoreLogger } from './store-logger.ts'
