// Every file and directory that Apache RocketMQ 4.9 to 5.5 writes into a store, and those that only Apogee writes.
// The start, `store check` and `config check` use this list. docs/reference/apache-stores.md describes Apache's files.

import { isLiteQueue, type JsonValue } from '@apogee/protocol'
import { keysToStartWithout } from '../config/refused-keys.ts'
import { fieldsOf, type StoreView } from './store-view.ts'

export interface Finding {
  /** `error`: a start would lose data. `warning`: Apogee does not use this state. `info`: Apache would not use it. */
  readonly severity: 'error' | 'warning' | 'info'
  /** The content of the path, and the action to take. */
  readonly text: string
}

/** Inspects a path that exists. Returns false if there is nothing to report. */
export type Inspect = (store: StoreView, path: string) => Finding | false

const DRAIN = 'drain that broker as described in docs/operating/migrating.md'
const NAMES_SHOWN = 3
const OFFSET_FILES = ['config/consumerOffset.json', 'config/lmqConsumerOffset.json']

/** Both brokers use the file. */
const SHARED: readonly Inspect[] = []
/** The file has statistics, caches or details of its own broker, which the other does not need. */
const PRIVATE: readonly Inspect[] = []

const APACHE_FILES: Readonly<Record<string, readonly Inspect[]>> = {
  abort: SHARED,
  checkpoint: SHARED,
  commitlog: SHARED,
  config: SHARED,
  index: SHARED,
  lock: SHARED,
  consumequeue: [queuesWithoutLog, rocksDbQueues, lightQueues, newRetryTopics],
  timerlog: [timerLogSize],
  timerwheel: [coarseTimers],
  consumequeue_ext: PRIVATE,
  brokerIdentity: PRIVATE,
  epochFileCheckpoint: PRIVATE,
  tiered_index_file: PRIVATE,
  batchconsumequeue: [unreadable('batch queues')],
  'compaction/compactionLog': [unreadable('the messages of compacted topics')],
  consumequeue_rocksdb: [rocksDbQueues],
  kvStore: [rocksDb('POP state', 'messages that are in flight there are never redelivered')],
  rocksdbstore: [
    rocksDb(
      'timers, transactions or keys',
      'let pending messages finish on the Apache broker first',
    ),
  ],
  'config/consumerOffset.json': SHARED,
  'config/delayOffset.json': SHARED,
  'config/messageRequestMode.json': SHARED,
  'config/subscriptionGroup.json': SHARED,
  'config/timercheck': SHARED,
  'config/topics.json': SHARED,
  'config/lmqConsumerOffset.json': [lightOffsets],
  'config/broker.properties': PRIVATE,
  'config/consumerFilter.json': PRIVATE,
  'config/timermetrics': PRIVATE,
  'config/transactionMetrics': PRIVATE,
  'config/consumerOrderInfo.json': [orderedInFlight],
  'config/tieredStoreMetadata.json': [tieredTopics],
  'config/topicQueueMapping.json': [staticTopics],
  'config/topics': [rocksDbTables('topics', 'storeType')],
  'config/subscriptionGroups': [rocksDbTables('groups', 'storeType')],
  'config/consumerOffsets': [rocksDbTables('consumer offsets', 'storeType')],
  'config/metadata': [rocksDbTables('topics, groups and offsets', 'storeType')],
  'config/rdb': [rocksDbTables('topics, groups and offsets', 'configManagerVersion')],
  'config/users': [apacheUsers],
  'config/acls': [apacheUsers],
}

const APOGEE_FILES: Readonly<Record<string, readonly Inspect[]>> = {
  'apogee.checked': PRIVATE,
  'apogee.checkpoint': PRIVATE,
  'apogee.index': PRIVATE,
  'apogee.probe': PRIVATE,
  'apogee.queues': PRIVATE,
  'apogee.raft': PRIVATE,
  'apogee.rehearsal': PRIVATE,
  'apogee.tables': PRIVATE,
  audit: PRIVATE,
  'consumequeue.discarded': PRIVATE,
  'converted.tmp': PRIVATE,
  damaged: PRIVATE,
  diverged: PRIVATE,
  'index.discarded': PRIVATE,
  'lock.owner': PRIVATE,
  namesrv: PRIVATE,
  raft: PRIVATE,
  restoring: PRIVATE,
  secrets: PRIVATE,
  'config/deletedGroups.json': PRIVATE,
  'config/deletedTopics.json': PRIVATE,
  'config/fileAges.json': PRIVATE,
  'config/identity.json': PRIVATE,
  'config/lastBackup.json': PRIVATE,
  'config/logBreaks.json': PRIVATE,
  'config/logHoles.json': PRIVATE,
  'config/missingLog.json': PRIVATE,
  'config/offsetResets.json': PRIVATE,
  'config/queueLocks.json': PRIVATE,
  'config/replicaState.json': PRIVATE,
  'config/scrub.json': PRIVATE,
  'config/slaveOffsets.json': PRIVATE,
  'config/timerProgress.json': PRIVATE,
  'config/fileSizes.json': [
    () => note('file sizes: an Apache broker needs them in its broker.conf'),
  ],
  'config/site.json': [
    () => note("the site's role: an Apache broker has no standby, and is never fenced"),
  ],
  'config/users.json': [() => note('users and rules: create them again on an Apache broker')],
  'consumequeue/rmq_sys_group_fence': [
    () =>
      note(
        'offset resets or deletions: an Apache broker delivers the pending retries that they dropped',
      ),
  ],
}

/** By their paths below the store's root. */
export const STORE_FILES: ReadonlyMap<string, readonly Inspect[]> = new Map(
  Object.entries({ ...APACHE_FILES, ...APOGEE_FILES }),
)

/** Whether an entry of the root or of config/ is a file of Apogee or Apache, or their backup copy of one. */
export function isStoreFile(path: string): boolean {
  const original = path.replace(/(\.(bak|tmp|(damaged|rejected)(\.\d)?))+$/, '')
  return STORE_FILES.has(path) || STORE_FILES.has(original)
}

function warning(text: string): Finding {
  return { severity: 'warning', text }
}

function note(text: string): Finding {
  return { severity: 'info', text }
}

/** Refuses only the first start. A store that Apogee already serves has nothing more to lose. */
function firstStart(store: StoreView, text: string): Finding {
  return { severity: store.hasApogeeRun ? 'warning' : 'error', text }
}

function listed(names: Iterable<string>): string {
  const all = [...names]
  const shown = all
    .slice(0, NAMES_SHOWN)
    .map((name) => JSON.stringify(name))
    .join(', ')
  return all.length > NAMES_SHOWN ? `${shown} and ${all.length - NAMES_SHOWN} more` : shown
}

function isWaived({ config }: StoreView, key: string): boolean {
  return keysToStartWithout(config.values.startWithout).includes(key)
}

function unreadable(content: string): Inspect {
  return (store, path) =>
    store.list(path).length > 0 && { severity: 'error', text: `${content}: ${DRAIN}` }
}

function rocksDb(content: string, advice: string): Inspect {
  return (store, path) =>
    store.hasRows(path) && warning(`${content} in RocksDB, which Apogee does not read: ${advice}`)
}

function rocksDbTables(content: string, setting: string): Inspect {
  return (store, path) => {
    const files = store.list(path).map((name) => `${path}/${name}`)
    if (files.length === 0) return false
    const text = `${content} in RocksDB (${setting})`
    // A broker that uses the JSON files saves its offsets every few seconds.
    const isSuperseded = store.modifiedMs(files) < store.modifiedMs(OFFSET_FILES)
    return isSuperseded || isWaived(store, setting)
      ? warning(
          `${text}: Apogee uses only the JSON files in config/, so check that they are current`,
        )
      : firstStart(store, `${text}: see "From RocksDB" in docs/operating/migrating.md`)
  }
}

function apacheUsers(store: StoreView, path: string): Finding | false {
  const advice = 'copy them from the running Apache broker with `apogee access import`'
  return !store.has('config/users.json') && rocksDb('users or rules', advice)(store, path)
}

function rocksDbQueues(store: StoreView, path: string): Finding | false {
  if (!store.has(`${path}/CURRENT`) || store.isFolder(`${path}/CURRENT`)) return false
  const hasFileQueues = store
    .list('consumequeue')
    .some((name) => store.isFolder(`consumequeue/${name}`))
  const text = 'consume queues in RocksDB'
  return hasFileQueues || isWaived(store, 'storeType') || isWaived(store, 'combineCQLoadingCQTypes')
    ? warning(
        `${text}, which Apogee neither reads nor updates: lite topics that are only there are missing, and an Apache broker must not use them again`,
      )
    : firstStart(store, `${text}: without this directory, they are rebuilt from the commit log`)
}

/** Recovery would empty these queues, and lower all consumer offsets to match. */
function queuesWithoutLog(store: StoreView, path: string): Finding | false {
  const { storePathCommitLog } = store.config.values
  if (store.hasApogeeRun || store.disk.list(storePathCommitLog).length > 0) return false
  if (store.list('').some((name) => name.startsWith('dledger-'))) return false
  const text = `queues, but ${storePathCommitLog} has no files: set storePathCommitLog as on the Apache broker`
  return store.list(path).length > 0 && firstStart(store, text)
}

function lightQueues(store: StoreView, path: string): Finding | false {
  const names = store.list(path).filter((name) => name.startsWith('%LMQ%') && !isLiteQueue(name))
  const text = `light message queues (${listed(names)}), which Apogee neither serves nor appends to: ${DRAIN}`
  return names.length > 0 && warning(text)
}

function lightOffsets(store: StoreView, path: string): Finding | false {
  const table = store.table(path, 'lmqOffsetTable')
  const text = `offsets of %LMQ% groups (${listed(table.keys())}), which Apogee preserves but does not use`
  return table.size > 0 && warning(text)
}

function newRetryTopics(store: StoreView, path: string): Finding | false {
  const names = store.list(path).filter((name) => /^%RETRY%.*\+/.test(name))
  const text = `POP retry topics (${listed(names)}): an Apache broker reads them only with enableRetryTopicV2=true`
  return names.length > 0 && note(text)
}

function timerLogSize(store: StoreView, path: string): Finding | false {
  const [name] = store.list(path)
  const size = name === undefined ? 0 : store.size(`${path}/${name}`)
  const text = `files of ${size} bytes: set mappedFileSizeTimerLog=${size}, or an Apache broker with that size cannot load the timers that Apogee leaves`
  return size > 0 && size !== store.config.values.mappedFileSizeTimerLog && warning(text)
}

function coarseTimers({ config }: StoreView): Finding | false {
  const earlyMs = config.values.timerPrecisionMs - 1000
  const text = `timers that Apache rounded down to timerPrecisionMs: Apogee can deliver them up to ${earlyMs} ms early`
  return earlyMs > 0 && warning(text)
}

function staticTopics(store: StoreView, path: string): Finding | false {
  const table = store.table(path, 'topicQueueMappingInfoMap')
  const text = `static topics (${listed(table.keys())}), whose logical queues and offsets are not supported: ${DRAIN}`
  return table.size > 0 && firstStart(store, text)
}

function tieredTopics(store: StoreView, path: string): Finding | false {
  const table = store.table(path, 'topicMetadataTable')
  const text = `topics in tiered storage (${listed(table.keys())}): Apogee serves only the messages in the local commit log`
  return table.size > 0 && warning(text)
}

function orderedInFlight(store: StoreView, path: string): Finding | false {
  if (store.modifiedMs([path]) < store.modifiedMs(['apogee.checkpoint'])) return false
  const open = [...store.table(path, 'table')].filter(([, queues]) =>
    [...fieldsOf(queues).values()].some(isUnacknowledged),
  )
  const text = `ordered POP messages in flight (${listed(open.map(([key]) => key))}): Apogee redelivers them at once and restarts their attempt counts, so stop these consumers first`
  return open.length > 0 && warning(text)
}

/** `o` lists the messages of a batch, and `cm` has a bit for each acknowledged one. */
function isUnacknowledged(batch: JsonValue): boolean {
  const offsets = fieldsOf(batch).get('o')
  return !Array.isArray(offsets) || fieldsOf(batch).get('cm') !== 2 ** offsets.length - 1
}
