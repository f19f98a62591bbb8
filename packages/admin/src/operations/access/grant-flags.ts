import { shellWord } from '@apogee/base'
import { DLQ_GROUP_TOPIC_PREFIX, SystemTopic } from '@apogee/protocol'

/** Returns the options of `apogee access grant` that give one right. Any one of `actions` is enough for the right. */
export function grantFlags(resource: string, actions: readonly string[]): string {
  const [, type, name = ''] = /^(\w+):(.*)$/s.exec(resource) ?? []
  const word = shellWord(name)
  if (type === 'Topic' && actions.includes('Pub')) {
    return name === SystemTopic.TRACE ? '--traces' : `--sends-to ${word}`
  }
  const isReading = actions.includes('Sub')
  if (type === 'Topic' && isReading) {
    if (!name.startsWith(DLQ_GROUP_TOPIC_PREFIX)) return `--reads ${word}`
    return `--as ${shellWord(name.slice(DLQ_GROUP_TOPIC_PREFIX.length))} --dead-letters`
  }
  if (type === 'Group' && isReading) return `--as ${word}`
  return `--resource ${shellWord(resource)} --actions ${actions[0] ?? 'All'}`
}

/** Returns the command that gives a user these rights, without the name of the program. */
export function grantCommand(
  user: string,
  rights: readonly { readonly resource: string; readonly actions: readonly string[] }[],
): string {
  const flags = new Set(rights.map(({ actions, resource }) => grantFlags(resource, actions)))
  return `access grant ${shellWord(user)} ${[...flags].join(' ')}`
}
