import { ROCKSDB_SETTINGS } from '@apogee/protocol'
import { type ConfigKey, inertKeys, refusedKeys } from '@apogee/remoting'

const DRAIN = 'Drain such a broker, as described in docs/operating/migrating.md.'
const MOVE = 'See "From RocksDB" in docs/operating/migrating.md.'

type Row = Parameters<typeof inertKeys>[2][number]

/** Declares a key that keeps the broker from starting, unless its value is the default or passes `isHarmless`. */
function unlessNamed(
  row: Row,
  reason: string,
  isHarmless?: (text: string) => boolean,
): ConfigKey[] {
  const where = ROCKSDB_SETTINGS.includes(row[0]) ? ' on an Apache store' : ''
  const help = `${reason} If this feature is requested, the broker starts${where} only if the setting is listed in startWithout.`
  return inertKeys('later', help, [row]).map((key) => ({
    ...key,
    refusedUnless: 'startWithout',
    ...(isHarmless === undefined ? {} : { isHarmless }),
  }))
}

/** Splits the value of startWithout. */
export function keysToStartWithout(text: string): string[] {
  return text.split(/[,;\s]+/).filter((key) => key !== '')
}

function typesIn(text: string): string[] {
  return text.split(';').map((type) => type.trim().toLowerCase())
}

/** Keys whose feature is missing, where a start without the feature would hide data or drop a promise. */
export const brokerRefusedKeys: readonly ConfigKey[] = [
  ...refusedKeys(
    'Slave-acting-master mode is not supported: master-only operations wait until the master is back. If true, the broker starts only with startWithoutActingMaster=true. For automatic failover with two copies, see "From a master and its slave" in docs/operating/witness.md.',
    'startWithoutActingMaster',
    ['enableSlaveActingMaster'],
  ),
  ...refusedKeys(
    'The controller is not supported. If true, the broker does not start. For automatic failover with two copies, use a Raft group with a witness: see "From a controller cluster" in docs/operating/witness.md.',
    null,
    ['enableControllerMode'],
  ),
  ...unlessNamed(
    ['messageStorePlugIn', 'string', ''],
    `Tiered storage and other store plugins are not supported, so messages stored only by a plugin cannot be read. ${DRAIN}`,
  ),
  ...unlessNamed(
    ['storeType', 'string', 'default'],
    `Queues and tables in RocksDB are not read, so messages, topics and offsets can be missing. ${MOVE}`,
    (text) => !typesIn(text).includes('defaultrocksdb'),
  ),
  ...unlessNamed(
    ['combineCQLoadingCQTypes', 'string', 'default;defaultRocksDB'],
    `Queues that are kept only in RocksDB are not read, so messages can be missing. ${MOVE}`,
    (text) => typesIn(text).includes('default'),
  ),
  ...unlessNamed(
    ['combineCQUseRocksdbForLmq', 'bool', false],
    `Queues of lite topics in RocksDB are not read, so their messages can be missing. ${MOVE}`,
  ),
  ...unlessNamed(
    ['configManagerVersion', 'string', 'v1'],
    `Topics, groups and offsets in RocksDB (v2) are not read, so they would be missing. ${MOVE}`,
    (text) => text.toLowerCase() !== 'v2',
  ),
  ...unlessNamed(
    ['popConsumerKVServiceEnable', 'bool', false],
    'In-flight POP messages are not read from RocksDB, so they would never be redelivered. Stop the POP and gRPC consumers, and wait until the Apache broker has no messages in flight.',
  ),
  ...unlessNamed(
    ['useSeparateRetryQueue', 'bool', false],
    'POP retries use one queue per topic, so retries in other queues may never be delivered. Let the groups consume their retries on the Apache broker first.',
  ),
  ...unlessNamed(
    ['timerRocksDBEnable', 'bool', false],
    'Delayed messages are not read from RocksDB, so they can be lost or duplicated. Run `mqadmin switchTimerEngine -e F` on the Apache broker, and wait until the earlier ones are delivered.',
  ),
  ...unlessNamed(
    ['transRocksDBEnable', 'bool', false],
    'Open transactions are not read from RocksDB, so they would never be resolved. Let them finish on the Apache broker first.',
  ),
  ...unlessNamed(
    ['readOnlyCommitLogStorePaths', 'string', ''],
    'Multiple commit log directories are not supported, so the messages in these directories would be missing. Move all commit log files into storePathCommitLog, and remove this setting.',
  ),
  ...unlessNamed(
    ['duplicationEnable', 'bool', false],
    'External replication is not supported, so consumers would receive unconfirmed messages. Use slaves or a Raft group.',
  ),
  ...unlessNamed(
    ['lockInStrictMode', 'bool', false],
    'A master does not consult its slaves before locking a queue for ordered consumption. A Raft group always replicates its locks to a quorum.',
  ),
]
