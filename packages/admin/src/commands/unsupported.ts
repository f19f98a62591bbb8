/** A command of mqadmin that Apogee does not have, and the reason. */
export interface UnsupportedCommand {
  readonly name: string
  readonly reason: string
}

const STATIC_TOPICS = 'static topics (logical queues) are not served: request code 513'
const POP =
  'what POP consumers have received is in the commit log, and never in RocksDB: nothing to export'
const CONTROLLER =
  'there is no controller: request codes 1001 to 1013; automatic failover needs a Raft group'
const CONTAINER =
  'there is no broker container: request codes 902 and 903; start one process a broker'
const FLUSH_OFFSET =
  'slaves keep no flush offset of their master, so there is none to reset: request code 908'
const COLD_DATA = 'there is no control of cold reads: request codes 2001 to 2004'
const ROCKSDB = 'queues and configuration are never in RocksDB: request codes 354 and 355'
const ACL_1 = 'the accounts of ACL 1.0 are changed by editing plain_acl.yml, which brokers watch'
const GLOBAL_WHITE =
  'an address is no credential; `apogee access grant USER --from NETWORK` limits a user to some addresses'
const LITE = 'requests about lite topics are not served: request codes 200074 to 200079'
const TIMER = 'there is one timer engine: nothing to switch'
const COMPACTION = 'there are no compaction topics, so no compaction log'

function each(reason: string, ...names: readonly string[]): UnsupportedCommand[] {
  return names.map((name) => ({ name, reason }))
}

/**
 * All other commands of mqadmin in RocketMQ 5.5.0, and those for ACL 1 of earlier versions. The program tells the reason
 * instead of "unknown command".
 */
export const unsupportedCommands: readonly UnsupportedCommand[] = [
  ...each(STATIC_TOPICS, 'updateStaticTopic', 'remappingStaticTopic'),
  ...each(POP, 'exportPopRecord'),
  ...each(
    CONTROLLER,
    'getSyncStateSet',
    'getControllerMetaData',
    'getControllerConfig',
    'updateControllerConfig',
    'electMaster',
    'cleanBrokerMetadata',
  ),
  ...each(CONTAINER, 'addBroker', 'removeBroker'),
  ...each(FLUSH_OFFSET, 'resetMasterFlushOffset'),
  ...each(
    COLD_DATA,
    'getColdDataFlowCtrInfo',
    'updateColdDataFlowCtrGroupConfig',
    'removeColdDataFlowCtrGroupConfig',
    'setCommitLogReadAheadMode',
  ),
  ...each(ROCKSDB, 'checkRocksdbCqWriteProgress', 'exportMetadataInRocksDB', 'rocksDBConfigToJson'),
  ...each(
    LITE,
    'getBrokerLiteInfo',
    'getLiteClientInfo',
    'getLiteGroupInfo',
    'getLiteTopicInfo',
    'getParentTopicInfo',
    'triggerLiteDispatch',
  ),
  ...each(TIMER, 'switchTimerEngine'),
  ...each(COMPACTION, 'dumpCompactionLog'),
  ...each(`${ACL_1}; for other users there are createUser and updateAcl`, 'updateAclConfig'),
  ...each(`${ACL_1}; for other users there is deleteUser`, 'deleteAclConfig', 'deleteAccessConfig'),
  ...each(
    'listUser and listAcl show all users, with the accounts of ACL 1.0',
    'getAclConfig',
    'getAccessConfigSubCommand',
  ),
  ...each(
    '`apogee doctor` tells whether all servers have the same users',
    'clusterAclConfigVersion',
  ),
  ...each(GLOBAL_WHITE, 'updateGlobalWhiteAddr'),
]
