// A model of the files that Apache RocketMQ 4.9 rewrites when it runs on a stopped store and stores no message.
import { ROOT, type Volume } from './volume.ts'

const TABLES = ['topics', 'subscriptionGroup', 'consumerOffset', 'delayOffset']
/** Apache's broker has no such fields, and drops them when it saves a table. */
const UNKNOWN_FIELDS = new Set(['attributes', 'stateVersion', 'forbiddenTable', 'groupRetryPolicy'])

export function runApache(volume: Volume, deletedTopic: string | null): void {
  const lock = volume.read(`${ROOT}/lock`)
  volume.write(`${ROOT}/lock`, Buffer.concat([Buffer.from('lock'), lock.subarray(4)]))
  for (const name of TABLES) {
    const path = `${ROOT}/config/${name}.json`
    const table = parse(volume.read(path).toString())
    if (name === 'delayOffset') table['offsetTable'] ??= {}
    if (name.endsWith('Offset')) delete table['dataVersion']
    // Apache's broker keeps the offsets of a deleted topic.
    if (name === 'topics' && deletedTopic !== null) delete table['topicConfigTable']?.[deletedTopic]
    const text = JSON.stringify(
      table,
      (key, value: unknown) => (UNKNOWN_FIELDS.has(key) ? undefined : value),
      '\t',
    )
    // Apache's broker saves the offsets every few seconds, so the .bak file has the same content.
    for (const file of [`${path}.bak`, path])
      volume.write(file, Buffer.from(text.replace(/"(\d+)":/g, '$1:')))
  }
  // The empty folder of the topic stays.
  if (deletedTopic !== null) volume.remove(`${ROOT}/consumequeue/${deletedTopic}/0`)
}

/** Keys that are numbers have no quotes in these files. */
function parse(text: string): Record<string, Record<string, unknown> | undefined> {
  return JSON.parse(text.replace(/([{,]\s*)(\d+):/g, '$1"$2":') || '{}') as ReturnType<typeof parse>
}
