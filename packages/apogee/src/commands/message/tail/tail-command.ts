import { type Command, Option } from 'commander'
import { addConnectionOptions } from '../../../cli/context/connection-options.ts'
import { examples, repeated, wholeNumber } from '../../../cli/options.ts'
import type { Session } from '../../../cli/session.ts'
import { addMessageOutputOptions, FORMAT_HELP } from '../message-options.ts'
import type { TailFlags } from './tail.ts'

const DECODE_OPTIONS = [
  ['--fields <paths>', 'show these fields of JSON or Protobuf bodies, such as "id,items[0].sku"'],
  ['--protobuf', 'decode Protobuf bodies by field number'],
  [
    '--descriptor-set <file>',
    'decode Protobuf bodies by field name, using this output of protoc --include_imports --descriptor_set_out',
  ],
  ['--message-type <name>', 'the full name of a message type in --descriptor-set'],
] as const

/** Adds `apogee tail TOPIC`, which reads without a consumer group, so that no consumer gets fewer messages. */
export function addTailCommand(program: Command, session: Session): void {
  const tail = program
    .command('tail')
    .argument('<topic>', 'the topic; %RETRY%group and %DLQ%group work too')
    .description('Show new or stored messages without affecting any consumer.')
    .summary('show messages as they arrive, without a group')
    .optionsGroup('What:')
    .option(
      '--from <where>',
      'where to start: first, last, -10 (the last ten messages), an offset, a time, or 10m (ten minutes ago)',
      'last',
    )
    .option('--key <key>', 'show only messages with this key; may be repeated', repeated, [])
    .option('--tag <expression>', 'show only messages with these tags, such as "created || paid"')
    .addOption(
      new Option(
        '--sql <expression>',
        'show only messages that match this SQL92 filter, such as "amount > 100"',
      ).conflicts('tag'),
    )
    .option('--broker <name>', 'read only the queues of this broker')
    .option('--queue <id>', 'read only the queues with this id', wholeNumber())
    .option('--max <count>', 'stop after this many messages', wholeNumber(1))
    .option('--until <time>', 'stop at the first message stored at or after this time')
    .option('--no-follow', 'stop after the currently stored messages')
  addMessageOutputOptions(tail)
  for (const [flags, help] of DECODE_OPTIONS)
    tail.addOption(new Option(flags, help).conflicts('format'))
  addConnectionOptions(tail)
    .option('--timeout <span>', 'request timeout (default: 5s)')
    .option('--verbose', 'show the stack trace of an error')
    .addHelpText(
      'after',
      `${examples(
        'apogee tail orders',
        'apogee tail orders --from 10m --tag paid',
        'apogee tail orders --sql "amount > 100" --fields order.id,order.total',
        'apogee tail orders --descriptor-set shop.binpb --message-type shop.Order',
        'apogee tail orders --from first --no-follow | jq -r .body',
        "apogee tail orders --format '{{time}} {{queue}}:{{offset}} {{key}} {{body}}'",
      )}${FORMAT_HELP}`,
    )
    .action((topic: string, flags: TailFlags) =>
      session.perform(async (signal) => {
        const { tail: run } = await import('./tail.ts')
        return await run(session.io, topic, flags, signal)
      }),
    )
}
