export type { Manifest } from './backup/manifest.ts'
export { checkRehearsal } from './backup/rehearsal-isolation.ts'
export { rehearsalSettings } from './backup/rehearsal-settings.ts'
export type { BackupSource } from './backup/remote-snapshot.ts'
export { restoreBackup } from './backup/restore-backup.ts'
export { type BackupWork, takeBackup } from './backup/take-backup.ts'
export { verifyBackup } from './backup/verify-backup.ts'
export { Broker, type BrokerPorts } from './broker.ts'
export type { BrokerDeps } from './broker-deps.ts'
export { type BrokerMachine, storeOptions } from './broker-options.ts'
export type { BrokerServices } from './broker-services.ts'
export { checkStoppedStore } from './check-stopped-store.ts'
export { BrokerConfig, configKey, type MachineFacts } from './config/broker-config.ts'
export {
  type BrokerConfigValues,
  type BrokerRole,
  brokerConfigTable,
  type FlushDiskType,
} from './config/config-table.ts'
export { isWitness, ownRaftHost, witnessIds } from './config/raft-group.ts'
export { startRefusals } from './config/start-refusals.ts'
export { fileSizeProblems } from './handover/size-problems.ts'
export { storeProblems } from './handover/store-problems.ts'
export { replicaDiskProblem } from './replication/replica-disk.ts'
export { ScheduleMessageService } from './schedule/schedule-message-service.ts'
export { type StoppedLog, stoppedLog } from './stopped-log.ts'
export { resetPassword, storedAdministrator, userFileOfStore } from './users/store-files.ts'
export { Witness } from './witness.ts'
