export { Admin } from './admin.ts'
export { AdminError, AdminErrorCode, usageError } from './admin-error.ts'
export { adminCommands } from './commands/all-commands.ts'
export {
  type AdminCommand,
  type AdminOption,
  type Column,
  type CommandContext,
  type CommandOutput,
  type CommandSecrets,
  type DocumentNode,
  isStream,
  mayAsk,
  type OptionValues,
  type RecordOutput,
  type Row,
  type TableOutput,
} from './commands/command.ts'
export { formatCell, outputToJson } from './commands/format-output.ts'
export { type Extension, extendToMaster } from './commands/metadata/extend.ts'
export { asMqadmin } from './commands/mqadmin/as-mqadmin.ts'
export { confirmationOf, remapWarningOf } from './commands/partial-output.ts'
export { readOptions } from './commands/read-options.ts'
export { resolveBrokerNames, splitLabel } from './commands/shared/named-brokers.ts'
export { commandKey, SITE_EFFECTS } from './commands/standby/site-effects.ts'
export { type UnsupportedCommand, unsupportedCommands } from './commands/unsupported.ts'
export { connectAdmin } from './connect-admin.ts'
export type { Check, CheckStatus } from './diagnosis/doctor/check.ts'
export { examine } from './diagnosis/doctor/examine.ts'
export type { Finding } from './diagnosis/finding.ts'
export {
  checkMigration,
  type MigrationReport,
  type SetReport,
} from './diagnosis/migration/check-migration.ts'
export type { NewConfig, SettingProblem } from './diagnosis/migration/facts.ts'
export { TESTED_CLIENTS } from './diagnosis/migration/tested-clients.ts'
export { type RightQuestion, viewable } from './operations/access/own-rights.ts'
export type { AccessRule, AccessUser, UserRule } from './operations/access/wire-forms.ts'
export { inParallel, type Problem } from './operations/answers.ts'
export {
  brokerIdentity,
  type RaftRole,
  raftRoleOf,
  softwareOf,
} from './operations/broker-identity.ts'
export { type ClusterServers, clusterServers } from './operations/cluster-servers.ts'
export type { DeadLetterFilter } from './operations/dead-letters/dead-letter-operations.ts'
export type { QueueLag } from './operations/group-lag.ts'
export type { GroupOverview } from './operations/group-sums.ts'
export { damageOf, type ScrubState, scrubOf } from './operations/integrity-status.ts'
export { loadOf } from './operations/load-status.ts'
export type { FoundMessage } from './operations/message/found-message.ts'
export { type PullFilter, QueueReader } from './operations/message/queue-reader.ts'
export { sendAgain } from './operations/message/resent-place.ts'
export type { QueueAt } from './operations/offset-operations.ts'
export { reported } from './operations/partial-results.ts'
export { type RaftCuts, raftCuts, raftMembers, witnessStates } from './operations/raft-peers.ts'
export { type ReplicaStatus, replicaStatuses } from './operations/replica-status.ts'
export { diskUsed, runtimeNumber, runtimeRate } from './operations/runtime-values.ts'
export type { LogPosition } from './operations/search/message-search.ts'
export type { NewestQuery } from './operations/search/newest-messages.ts'
export type { MessageFilter, QueuePosition } from './operations/search/queue-ends.ts'
export { compileCondition } from './operations/search/sql-condition.ts'
export { sendObstacleOf } from './operations/send-obstacles.ts'
export { primarySiteHint, withPrimarySite } from './operations/standby/other-site.ts'
export { requirePrimary, siteOf } from './operations/standby/site-status.ts'
export { lossText } from './operations/topic/topic-loss.ts'
export { type RetainedTopic, withRetention } from './operations/topic/topic-retention.ts'
export type { TopicSettings } from './operations/topic/topic-settings.ts'
export { countWaiting } from './operations/topic/waiting-count.ts'
export type { BrokerStatus } from './operations/where.ts'
export { AdminTransport, type AdminTransportOptions } from './transport/admin-transport.ts'
