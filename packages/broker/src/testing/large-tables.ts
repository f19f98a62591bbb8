// Writes the config tables of a large site directly, which is much faster than creating each entry with a request.
import type { Disk } from '@apogee/env'
import { RETRY_OWNERS_ATTRIBUTE, retryTopicOf } from '@apogee/protocol'

export interface TableSizes {
  readonly topics: number
  /** Queues of each topic. Default 8. */
  readonly queues?: number
  readonly groups: number
  /** Group n has offsets for all queues of topic n, then of the following topics. Default: one topic for each group. */
  readonly offsets?: number
  /** The number of groups that already have a retry topic, in addition to `topics`. Default 0. */
  readonly retryTopics?: number
}

const VERSION = '{\n\t"dataVersion":{"counter":1,"stateVersion":0,"timestamp":1700000000000},'

export function largeTopic(index: number): string {
  return `site-topic-${String(index).padStart(6, '0')}`
}

export function largeGroup(index: number): string {
  return `site-group-${String(index).padStart(6, '0')}`
}

/**
 * Call this before the broker's first start. The broker adds its system topics and groups, which count toward `topicsMax`
 * and `groupsMax`.
 */
export function writeLargeTables(disk: Disk, sizes: TableSizes, storePath = '/store'): void {
  const texts = {
    topics: tableText('topicConfigTable', topicEntries(sizes)),
    subscriptionGroup: tableText('subscriptionGroupTable', groupEntries(sizes)),
    consumerOffset: tableText('offsetTable', offsetEntries(sizes)),
  }
  for (const [name, text] of Object.entries(texts)) {
    const file = disk.open(`${storePath}/config/${name}.json`, { create: true })
    file.writeNow(Buffer.from(text), 0)
    file.close()
  }
}

function tableText(name: string, entries: Iterable<string>): string {
  return `${VERSION}\n\t"${name}":{${[...entries].join(',')}\n\t}\n}`
}

function* topicEntries({ topics, queues = 8, retryTopics = 0 }: TableSizes): Generator<string> {
  const entry = (name: string, count: number, attributes = {}): string => {
    const queueNums = { readQueueNums: count, writeQueueNums: count }
    return `\n\t\t"${name}":${JSON.stringify({ topicName: name, perm: 6, ...queueNums, attributes })}`
  }
  for (let index = 0; index < topics; index++) yield entry(largeTopic(index), queues)
  for (let index = 0; index < retryTopics; index++) {
    const group = largeGroup(index)
    yield entry(retryTopicOf(group), 1, { [RETRY_OWNERS_ATTRIBUTE]: group })
  }
}

function* groupEntries({ groups }: TableSizes): Generator<string> {
  for (let index = 0; index < groups; index++) {
    yield `\n\t\t"${largeGroup(index)}":{"groupName":"${largeGroup(index)}"}`
  }
}

function* offsetEntries(sizes: TableSizes): Generator<string> {
  const { topics, groups, queues = 8, offsets = groups * queues } = sizes
  for (let pair = 0; pair * queues < offsets; pair++) {
    const group = pair % groups
    const topic = (group + Math.floor(pair / groups)) % topics
    const length = Math.min(queues, offsets - pair * queues)
    const lines = Array.from({ length }, (_, queueId) => `\n\t\t\t${queueId}:0`)
    yield `\n\t\t"${largeTopic(topic)}@${largeGroup(group)}":{${lines.join(',')}\n\t\t}`
  }
}
