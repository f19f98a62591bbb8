import {
  ConsumerOffsetSerializeWrapper,
  DelayOffsetSerializeWrapper,
  MessageRequestModeSerializeWrapper,
  SubscriptionGroupWrapper,
  TopicConfigSerializeWrapper,
} from '@apogee/protocol'
import { encodeTable } from '../../persist/tables.ts'
import { MasterTables } from '../../replication/slave/master-tables.ts'
import { TimerProgress } from '../../timer/core/timer-progress.ts'
import { QUEUES_TABLE, type Table } from '../manifest.ts'
import { interrupted } from '../remote-snapshot.ts'
import type { QueueRow } from '../snapshot.ts'
import { isVersion5 } from './apache-broker.ts'
import type { ApacheLogDeps } from './apache-log.ts'

/**
 * Fetches the tables with the requests of a slave, and converts them to the files of a store. Rejects with SourceLost, the
 * codes of MasterTables, or the reason of the signal.
 */
export async function fetchTables(
  deps: ApacheLogDeps,
): Promise<{ tables: Table[]; topics: number; groups: number }> {
  const { clock, master, settings, signal } = deps
  const remote = new MasterTables(master.address, {
    clock,
    client: { invoke: (_, request) => master.ask(request) },
  })
  // The queues take longest, so they come first, which keeps the progress close to the end of the log.
  const { rows: topicConfigTable, version: dataVersion } = (await remote.topics(''))!
  const queues: QueueRow[] = []
  for (const topic of topicConfigTable.keys()) {
    signal?.throwIfAborted()
    const stats = await remote.stats(topic)
    for (const { key, value } of stats?.offsetTable ?? [])
      queues.push([topic, key.queueId, value.maxOffset])
    // The topic must not look deleted if it merely has no queues at the moment.
    if (stats?.offsetTable.length === 0) queues.push([topic, -1, 0])
  }
  const tables: Table[] = [{ name: QUEUES_TABLE, bytes: Buffer.from(JSON.stringify(queues)) }]
  const add = (name: string, text: string): void => {
    tables.push({ name: `config/${name}.json`, bytes: Buffer.from(text) })
  }
  add(
    'topics',
    encodeTable(TopicConfigSerializeWrapper, {
      topicConfigTable: new Map(topicConfigTable),
      dataVersion,
    }),
  )
  const { forbidden, rows, version } = (await remote.groups(''))!
  const groups = { subscriptionGroupTable: rows, forbiddenTable: forbidden, dataVersion: version }
  add(
    'subscriptionGroup',
    encodeTable(SubscriptionGroupWrapper, groups as SubscriptionGroupWrapper),
  )
  const modes = isVersion5(settings) ? await remote.modes() : null
  if (modes !== null)
    add('messageRequestMode', encodeTable(MessageRequestModeSerializeWrapper, modes))
  const offsets = (await remote.offsets(true))!.table
  add('consumerOffset', encodeTable(ConsumerOffsetSerializeWrapper, offsets))
  add('delayOffset', encodeTable(DelayOffsetSerializeWrapper, (await remote.delays())!.table))
  if (isVersion5(settings) && settings.get('timerWheelEnable') === 'true') {
    const { checkpoint } = (await remote.timers())!.table
    if (checkpoint === null) throw interrupted(`${master.address} sent no timer checkpoint`)
    const progress = new TimerProgress()
    progress.add(checkpoint)
    add('timerProgress', progress.text)
  }
  return { tables, topics: topicConfigTable.size, groups: rows.size }
}
