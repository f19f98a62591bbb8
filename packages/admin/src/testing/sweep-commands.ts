// Lets the sweeps run the command lines of outage-entries.ts.
import type { Admin } from '../admin.ts'
import type { AdminCommand, CommandContext } from '../commands/command.ts'
import type { DeadLetterWorld } from './dead-letter-world.ts'

export function parse(command: AdminCommand, line: string): Record<string, unknown> {
  const words = line.split(' ').filter(Boolean)
  const positions = [...(command.arguments ?? [])]
  const raw: Record<string, unknown> = {}
  while (words.length > 0) {
    const word = words.shift()!
    const option = command.options.find(({ flags }) => flags.split(/,? /).includes(word))
    if (option === undefined) raw[positions.shift()!.key] = word
    else raw[option.key] = option.flags.includes('<') ? words.shift() : true
  }
  return raw
}

export function contextOf(world: DeadLetterWorld, admin: Admin): CommandContext {
  world.files.set('topics.json', '[{"topicName":"new"}]')
  world.files.set('groups.json', '[{"groupName":"new"}]')
  const documents = {
    parse: async () => ({ line: 1, value: new Map([['version', { line: 1, value: '1' }]]) }),
    format: async () => '',
  }
  return {
    ...world.context(new AbortController().signal),
    admin,
    transport: admin.transport,
    documents,
  }
}
