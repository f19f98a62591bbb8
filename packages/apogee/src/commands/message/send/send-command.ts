import { type Command, Option } from 'commander'
import { addConnectionOptions } from '../../../cli/context/connection-options.ts'
import { examples, repeated, wholeNumber } from '../../../cli/options.ts'
import type { Session } from '../../../cli/session.ts'
import type { SendFlags } from './send-flags.ts'

const INPUT_HELP = `
A line of --json-lines is an object: body (a text, or any JSON) or bodyBase64,
and, if wanted, tag, keys, properties, shardingKey, delayLevel, delayMs. Numbers
are stored as they are written. A misspelt or repeated member is an error, and
other members are reported and not sent. What tail and consume print can be
sent. The elements of a JSON array are read in the same way.

--csv takes the columns body, key and tag from the header, and sends the other
columns as properties.
`

/** Adds `apogee send TOPIC [body]`. */
export function addSendCommand(program: Command, session: Session): void {
  const send = program
    .command('send')
    .argument('<topic>', 'the topic')
    .argument('[body]', 'the body; without it, --file or standard input is read')
    .description('Send messages, and show where each was stored.')
    .summary('send messages')
  addInputOptions(send)
  addCsvOptions(send)
  addMessageOptions(send)
  addConnectionOptions(send)
    .optionsGroup('Output:')
    .addOption(
      new Option(
        '-o, --output <form>',
        'one line of text or of JSON for each message (default: text on a terminal, else json)',
      ).choices(['text', 'json']),
    )
    .option('--verbose', 'show the stack trace of an error')
    .addHelpText(
      'after',
      `${examples(
        'apogee send orders "first one" --tag created --key 4711',
        'echo \'{"id":1}\' | apogee send orders',
        'apogee send orders --file bodies.txt --lines',
        'apogee send orders --file orders.csv --csv --key-column id --json-body',
        'apogee tail old --from first --no-follow | apogee send new --json-lines',
      )}${INPUT_HELP}`,
    )
    .action((topic: string, body: string | undefined, flags: SendFlags, command: Command) =>
      session.perform(async (signal) => {
        const { send: run } = await import('./send.ts')
        const { sameCommand } = await import('./same-command.ts')
        const again = (changes: Readonly<Record<string, string | null>>): string =>
          sameCommand(command, changes)
        return await run(session.io, topic, body ?? null, flags, again, signal)
      }),
    )
}

function addInputOptions(send: Command): void {
  send
    .optionsGroup('Bodies:')
    .option('--file <path>', 'read the body from a file; - is standard input')
    .option('--lines', 'send each line as a message')
    .addOption(
      new Option('--json-lines', 'send each line as a message that is described in JSON').conflicts(
        'lines',
      ),
    )
    .addOption(
      new Option('--csv', 'send each row of a table with a header as a message').conflicts([
        'lines',
        'jsonLines',
      ]),
    )
    .option('--only-lines <numbers>', 'send only these lines of the input, such as 5,9-12,21-')
    .option(
      '--encoding <name>',
      'the encoding of a text that is neither UTF-8 nor UTF-16, such as gbk or latin1',
    )
    .option(
      '--key-separator <text>',
      'with --lines: the key stands before this text, the body behind it',
    )
    .option('--count <number>', 'send each message so many times', wholeNumber(1), 1)
}

function addCsvOptions(send: Command): void {
  send
    .optionsGroup('Tables (--csv):')
    .option(
      '--csv-separator <character>',
      'what separates the columns (default: comma, semicolon or tab, as in the header)',
    )
    .option('--body-column <name>', 'the column with the body (default: body)')
    .option('--key-column <name>', 'the column with the key (default: key or keys)')
    .option('--tag-column <name>', 'the column with the tag (default: tag or tags)')
    .addOption(
      new Option(
        '--json-body',
        'the body is a JSON object of the other columns, not one column',
      ).conflicts('bodyColumn'),
    )
}

function addMessageOptions(send: Command): void {
  send
    .optionsGroup('Messages:')
    .option('--tag <tag>', 'the tag that subscriptions name')
    .option('--key <key>', 'a key to find the message by; may be repeated', repeated, [])
    .option('--property <name=value>', 'a property of your own; may be repeated', repeated, [])
    .option(
      '--delay-level <level>',
      'deliver the message after the time of this delay level, 1 to 18',
      wholeNumber(1, 18),
    )
    .addOption(
      new Option(
        '--delay <span>',
        'deliver the message after this time; the broker needs timer messages',
      ).conflicts('delayLevel'),
    )
    .option('--sharding-key <key>', 'messages with equal keys go to one queue, in order')
    .option('--trace', 'send trace messages too')
    .optionsGroup('Sending:')
    .option('--group <name>', 'the producer group')
    .option('--in-flight <number>', 'messages in flight at once', wholeNumber(1, 10_000), 32)
    .option('--timeout <span>', 'timeout of one message, with all its attempts', '3s')
}
