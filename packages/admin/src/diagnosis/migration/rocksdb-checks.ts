// A slave or a backup receives the commit log and the tables, wherever the master keeps them. These checks cover the rest
// of what an Apache master can have in RocksDB.
import { MessageConst } from '@apogee/protocol'
import type { Admin } from '../../admin.ts'
import { inParallel } from '../../operations/answers.ts'
import type { FoundMessage } from '../../operations/message/found-message.ts'
import { runtimeNumber } from '../../operations/runtime-values.ts'
import { StoreReader } from '../../operations/store-reader.ts'
import { type Check, problem, skipped, warning } from '../doctor/check.ts'
import { RECORDS_MAX } from '../needed-messages.ts'
import type { Member, OldStore } from './facts.ts'

const HALF_TOPIC = 'RMQ_SYS_ROCKSDB_TRANS_HALF_TOPIC'
const OP_TOPIC = 'RMQ_SYS_ROCKSDB_TRANS_OP_HALF_TOPIC'

export async function checkRocksDb(admin: Admin, master: Member, nowMs: number): Promise<Check[]> {
  return [
    ...checkTimers(master),
    ...checkPop(master),
    ...checkNewTransactions(master),
    ...(await checkOpenTransactions(admin, master, nowMs)),
  ]
}

/** Apache saves changed settings in its file, which therefore shows whether the state was moved before the stop. */
export function checkStoppedRocksDb(successor: Member, { config, root }: OldStore): Check[] {
  const master = { ...successor, config }
  const hint = 'before a promotion, restart Apache, and repeat the check without --old-config'
  return [...checkTimers(master), ...checkPop(master), ...checkNewTransactions(master)]
    .filter(({ status }) => status !== 'warning')
    .map(({ message, target }) => problem('rocksdb', target, `${root} ${message}`, hint))
}

function isOn({ config }: Member, key: string): boolean {
  return config.get(key) === 'true'
}

function setCommand({ address }: Member, key: string, value: boolean): string {
  return `\`apogee broker set-config ${key} ${value} -b ${address}\``
}

/** Timer messages are in the log, but only the file engine publishes how far they are delivered. */
function checkTimers(master: Member): Check[] {
  const { address, brokerName } = master
  if (!isOn(master, 'timerRocksDBEnable')) return []
  if (isOn(master, 'timerRocksDBStopScan') && !isOn(master, 'timerStopEnqueue')) {
    const text =
      'timer messages that RocksDB has rewritten while they waited can be delivered more than once'
    return [warning('rocksdb', brokerName, text, 'to avoid that, wait until they are delivered')]
  }
  const text = 'keeps its timer progress in RocksDB, so Apogee would redeliver past timer messages'
  return [
    problem(
      'rocksdb',
      brokerName,
      text,
      `run Apache's \`mqadmin switchTimerEngine -b ${address} -e F\``,
    ),
  ]
}

/** No read-only request shows these records, so the last setting is the operator's word that they are exported. */
function checkPop(master: Member): Check[] {
  const { address, brokerName } = master
  const finish = `Apache's \`mqadmin exportPopRecord -b ${address}\`, and then ${setCommand(master, 'popConsumerKVServiceInit', false)}`
  if (isOn(master, 'popConsumerKVServiceEnable')) {
    const text = 'keeps in-flight POP messages in RocksDB, so Apogee would never redeliver them'
    return [
      problem(
        'rocksdb',
        brokerName,
        text,
        `run ${setCommand(master, 'popConsumerKVServiceEnable', false)}, ${finish}`,
      ),
    ]
  }
  if (!isOn(master, 'popConsumerKVServiceInit')) return []
  return [
    skipped(
      'rocksdb',
      brokerName,
      'may still have in-flight POP messages in RocksDB',
      `run ${finish}`,
    ),
  ]
}

function checkNewTransactions(master: Member): Check[] {
  if (!isOn(master, 'transRocksDBEnable') || isOn(master, 'transWriteOriginTransHalfEnable'))
    return []
  const text = 'opens transactions in RocksDB, so Apogee would never resolve them'
  const hint = `run ${setCommand(master, 'transWriteOriginTransHalfEnable', true)}`
  return [problem('rocksdb', master.brokerName, text, hint)]
}

async function checkOpenTransactions(
  admin: Admin,
  master: Member,
  nowMs: number,
): Promise<Check[]> {
  const { brokerName, config } = master
  if (!config.has('transRocksDBEnable')) return []
  const halves = await lastRecords(admin, master, HALF_TOPIC)
  if (halves.length === 0) return []
  const outcomes = await lastRecords(admin, master, OP_TOPIC)
  const decided = new Set(outcomes.map(({ properties }) => Number(properties.get('TRANS_OFFSET'))))
  // The oldest record that was read stands for all earlier ones.
  const open = halves.filter(
    (one, at) => !decided.has(one.physicalOffset) || (at === 0 && halves.length === RECORDS_MAX),
  )
  const waitMs = Math.max(...open.map((one) => abandonedAtMs(one, master))) - nowMs
  if (waitMs <= 0) return []
  const hint = `wait until their producers have decided them, for at most ${Math.ceil(waitMs / 1000)} s`
  return [problem('rocksdb', brokerName, 'may have open transactions in RocksDB', hint)]
}

/** Apache leaves no record when it gives up a transaction after its last check. */
function abandonedAtMs({ properties, storeMs }: FoundMessage, { config }: Member): number {
  const setting = (key: string): number => runtimeNumber(config, key) ?? 0
  const immunityMs = Number(properties.get(MessageConst.CHECK_IMMUNITY_TIME_IN_SECONDS)) * 1000
  const checksMs = (setting('transactionCheckMax') + 2) * setting('transactionCheckInterval')
  return storeMs + (immunityMs || setting('transactionTimeOut')) + checksMs
}

async function lastRecords(admin: Admin, master: Member, topic: string): Promise<FoundMessage[]> {
  const store = new StoreReader(admin, master)
  const queue = { ...master, topic, queueId: 0 }
  const max = await admin.offsets.max(queue)
  const from = Math.max(0, await admin.offsets.min(queue), max - RECORDS_MAX)
  return await inParallel(await store.entries(queue, from, max), (one) => store.record(queue, one))
}
