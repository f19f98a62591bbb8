// Compares a running broker with the store that it has replaced.
import { RAFT_CONTROL_TOPIC, ResponseCode } from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { inParallel, orNull } from '../../operations/answers.ts'
import { isApogee } from '../../operations/broker-identity.ts'
import { firstNames } from '../../operations/first-names.ts'
import { isBuiltInGroup } from '../../operations/group-settings.ts'
import { runtimeNumber } from '../../operations/runtime-values.ts'
import { isInternal, queueKey, StoreReader } from '../../operations/store-reader.ts'
import { brokerTarget, type Check, ok, problem, skipped, warning } from '../doctor/check.ts'
import { readStore } from './collect.ts'
import { isElected, type Member, type OldStore, type StoreFacts } from './facts.ts'
import { checkStoppedRocksDb } from './rocksdb-checks.ts'
import { checkDataSettings } from './setting-checks.ts'

const HOUR_MS = 3_600_000
const HINT = 'keep the old stores, and check the storePathRootDir and the log of this broker'

interface Pair {
  readonly admin: Admin
  readonly broker: Member
  readonly old: OldStore
  /** Retention may have deleted the messages from before this time. */
  readonly expiredMs: number
}

export async function checkOldStore(
  admin: Admin,
  broker: Member,
  old: OldStore,
  nowMs: number,
): Promise<Check[]> {
  const target = brokerTarget(broker)
  if (!isApogee(broker.runtime)) return [problem('old-store', target, 'still runs Apache RocketMQ')]
  const reason = whyNoEvidence(broker, old)
  if (reason !== null) {
    const text = `cannot be compared with ${old.root}, which ${reason}`
    return [skipped('old-store', target, text, "pass the former master's own file, on its machine")]
  }
  const expiredMs = nowMs - Number(old.config.get('fileReservedTime')) * HOUR_MS
  const pair = { admin, broker, old, expiredMs }
  const queues = await inParallel(old.queues, async (one) =>
    (await hasQueue(pair, one)) ? [] : queueKey(one),
  )
  const missing = {
    messages: [
      ...queues.flat(),
      ...((await hasLastRecord(pair)) ? [] : ['the end of the commit log']),
    ],
    ...(old.tables && missingRows(old.tables, await readStore(admin, broker))),
  }
  const checks = Object.entries(missing)
    .filter(([, names]) => names.length > 0)
    .map(([what, names]) =>
      problem(
        'old-store',
        target,
        `lacks ${what} of ${old.root}: ${firstNames(names, ', ')}`,
        HINT,
      ),
    )
  if (checks.length === 0)
    checks.push(
      ok('old-store', target, `has the ${Object.keys(missing).join(', ')} of ${old.root}`),
    )
  if (old.tables === null) {
    const text = `the tables of ${old.root} are in RocksDB, so they can be compared only while Apache runs`
    checks.push(warning('old-store', target, text))
  }
  return [
    ...checks,
    ...checkStoppedRocksDb(broker, old),
    ...checkDataSettings(target, old.config, broker.config),
  ]
}

/** For a Raft group, if no old store is given. `isMigrating`: whether a server of the cluster still runs Apache. */
export async function checkUncompared(
  admin: Admin,
  leader: Member,
  isMigrating: boolean,
): Promise<Check> {
  const name = leader.brokerName
  const hint =
    "before you delete a DLedger store, repeat this with --old-config on the former leader's machine"
  if (!isMigrating || !(await hasStartedEmpty(admin, leader)))
    return warning('old-store', name, 'was not compared with an old store', hint)
  const text = 'was started on empty stores, and was not compared with an old store'
  return skipped('old-store', name, text, `${hint}; if this set is new, select the others with -b`)
}

/** A group that has taken over a log appends its first control record after it. */
async function hasStartedEmpty(admin: Admin, leader: Member): Promise<boolean> {
  const queue = { topic: RAFT_CONTROL_TOPIC, queueId: 0 }
  if ((runtimeNumber(leader.runtime, 'commitLogMinOffset') ?? 0) > 0) return false
  const first = await new StoreReader(admin, leader).record(queue, { physicOffset: 0 })
  return first.topic === RAFT_CONTROL_TOPIC
}

/** Returns why a comparison with this store would prove nothing, or null. */
function whyNoEvidence({ brokerId, runtime }: Member, old: OldStore): string | null {
  if (old.config.get('brokerRole') === 'SLAVE' && !isElected(old.config))
    return 'belongs to a slave'
  const hasCopied = brokerId !== 0 && (runtimeNumber(runtime, 'commitLogMaxOffset') ?? 0) > 0
  const isEmpty = old.lastRecord === null && old.queues.length === 0
  return isEmpty && (hasCopied || (brokerId === 0 && old.tables === null))
    ? 'has no messages'
    : null
}

/** A broker that started empty can have reached the same offset, so the store time of the message there decides. */
async function hasQueue(
  { admin, broker, expiredMs, old }: Pair,
  queue: OldStore['queues'][number],
): Promise<boolean> {
  const place = { ...broker, ...queue }
  if ((await admin.offsets.max(place)) < queue.max) return false
  const min = Math.min(await admin.offsets.min(place), queue.max)
  if (min > 0 && (old.storedMs(queue, min - 1) ?? expiredMs) > expiredMs) return false
  const lastMs = old.storedMs(queue, queue.max - 1)
  if (min === queue.max || lastMs === null) return true
  return lastMs === (await new StoreReader(admin, broker).storedMs(queue, queue.max - 1))
}

async function hasLastRecord({
  admin,
  broker,
  expiredMs,
  old: { lastRecord },
}: Pair): Promise<boolean> {
  if (lastRecord === null) return true
  const { physicalOffset, storeTimestamp } = lastRecord
  if (physicalOffset < (runtimeNumber(broker.runtime, 'commitLogMinOffset') ?? 0))
    return storeTimestamp <= expiredMs
  const read = new StoreReader(admin, broker).record(lastRecord, { physicOffset: physicalOffset })
  return (await orNull(read, ResponseCode.SYSTEM_ERROR))?.storeMs === storeTimestamp
}

/** An offset may be behind, because consumers commit the positions that they had before the switch. */
function missingRows(
  old: NonNullable<OldStore['tables']>,
  { broker, groups, progress, topics }: StoreFacts,
): Record<string, string[]> {
  const offsets = old.offsets
    .filter(
      ({ group, offset, topic }) => offset > 0 && !isBuiltInGroup(group) && topics.rows.has(topic),
    )
    .filter((one) => !progress.offsets.get(queueKey(one))?.some(({ group }) => group === one.group))
  return {
    topics: old.topics.filter((name) => !isInternal(name, broker) && !topics.rows.has(name)),
    groups: old.groups.filter((name) => !isBuiltInGroup(name) && !groups.rows.has(name)),
    offsets: [...new Set(offsets.map(({ group, topic }) => `${group} in ${topic}`))],
  }
}
