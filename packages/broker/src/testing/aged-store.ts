// Builds the store of a broker that has run for years: its offsets are large, and retention has deleted its messages.
import { equal } from 'node:assert/strict'
import { silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { reviveTopicOf, SystemTopic } from '@apogee/protocol'
import { APPEND_OK, MessageStore } from '@apogee/store'
import { storeOptions } from '../broker-options.ts'
import { BrokerConfig } from '../config/broker-config.ts'
import type { BrokerConfigValues } from '../config/config-table.ts'
import { ScheduleMessageService } from '../schedule/schedule-message-service.ts'

const PADDING_BYTES_MAX = 32 * 1024

export interface StoreAge {
  /** The log ends at most 200 bytes after this offset. Its only file is padded up to there. */
  readonly logOffset: number
  /** The next offset of the queues of `topics`. */
  readonly queueOffset: number
  /** The number of queues of each topic. The caller creates the topics once the broker runs. */
  readonly topics: Readonly<Record<string, number>>
}

/** Returns the number of queues of each topic in which a broker keeps its own records. */
export function systemQueues(values: Partial<BrokerConfigValues>): Record<string, number> {
  const config = BrokerConfig.of(values)
  return {
    [SystemTopic.SCHEDULE]: ScheduleMessageService.levelsOf(config).maxLevel,
    [SystemTopic.TIMER]: 1,
    [SystemTopic.TRANS_HALF]: 1,
    [SystemTopic.TRANS_OP_HALF]: 1,
    [SystemTopic.GROUP_FENCE]: 1,
    [reviveTopicOf(config.values.brokerClusterName)]: config.values.reviveQueueNum,
  }
}

/** Creates the store for a broker with these settings. It must not exist yet. */
export async function writeAgedStore(
  values: Partial<BrokerConfigValues>,
  { logOffset, queueOffset, topics }: StoreAge,
  { clock, disk }: Pick<Env, 'clock' | 'disk'>,
): Promise<void> {
  const config = BrokerConfig.of(values)
  const levels = ScheduleMessageService.levelsOf(config)
  const options = storeOptions(config, levels, config.values.listenPort, {})
  // Only a replica can move the start of its log.
  const store = new MessageStore({ ...options, replica: true }, { clock, disk, log: silentLogger })
  store.open()
  store.replication.replica.startAt(logOffset - (logOffset % options.commitLogFileSize))
  await store.setReplica(false)
  while (store.maxPhysicalOffset <= logOffset) await pad(store, logOffset - store.maxPhysicalOffset)
  for (const [topic, queues] of Object.entries(topics)) {
    for (let queueId = 0; queueId < queues; queueId++)
      store.advanceQueue(topic, queueId, queueOffset)
  }
  await store.close()
}

function pad(store: MessageStore, bytes: number): Promise<void> {
  const { draft } = store
  draft.topic = SystemTopic.BENCHMARK
  draft.topicBytes = Buffer.from(draft.topic)
  draft.bornHost = new Uint8Array(4)
  draft.setBody(new Uint8Array(Math.min(bytes, PADDING_BYTES_MAX)))
  return new Promise((resolve) => equal(store.append({ stored: () => resolve() }, 0), APPEND_OK))
}
