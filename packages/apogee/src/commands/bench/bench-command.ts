import { type Command, Option } from 'commander'
import { addConnectionOptions } from '../../cli/context/connection-options.ts'
import { examples, repeated, wholeNumber } from '../../cli/options.ts'
import type { Session } from '../../cli/session.ts'
import type { ConsumeBenchFlags, ProduceFlags } from './bench-flags.ts'
import { DEFAULT_GROUP, DEFAULT_TOPIC } from './default-names.ts'

/** Adds `apogee bench produce|consume`. */
export function addBenchCommand(program: Command, session: Session): void {
  const bench = program
    .command('bench')
    .description('measure how fast messages go in and out')
    .addHelpText(
      'after',
      examples('apogee bench produce', 'apogee bench consume --from first --duration 10s'),
    )
  addProduce(bench, session)
  addConsume(bench, session)
}

function addProduce(bench: Command, session: Session): void {
  const produce = bench
    .command('produce')
    .description('Send messages and measure until each was acknowledged.')
    .summary('send as fast as it goes, or at a rate')
    .optionsGroup('Load:')
    .option('--topic <name>', 'the topic', DEFAULT_TOPIC)
    .option(
      '--size <bytes>',
      'the size of each body in bytes',
      wholeNumber(1, 64 * 1024 * 1024),
      1024,
    )
    .option(
      '--rate <number>',
      'send so many messages per second in all; latencies then count from when each message was due',
      wholeNumber(1),
    )
    .option(
      '--in-flight <number>',
      'how many sends each producer has in flight at once',
      wholeNumber(1, 10_000),
      64,
    )
    .option(
      '--producers <number>',
      'how many producers there are, each with its own connections',
      wholeNumber(1, 64),
      1,
    )
    .option('--batch <number>', 'how many messages each send has', wholeNumber(1, 4096), 1)
    .option('--tag <tag>', 'the tag of the messages; several tags take turns', repeated, [])
    .option('--keys', 'give each message a key')
    .option('--compress', 'compress bodies of 4 KiB and more')
    .option('--timeout <span>', 'timeout of one send', '10s')
    .option('--warmup <span>', 'how long to send before the measurement begins', '0s')
  addLimits(produce, '10s', 'delete the topic afterwards, unless it was there before')
  produce
    .addHelpText(
      'after',
      examples(
        'apogee bench produce --size 1024 --in-flight 64 --duration 30s',
        'apogee bench produce --rate 5000 --duration 1m -o json',
        'apogee bench produce --batch 32 --count 1000000 --clean',
      ),
    )
    .action((flags: ProduceFlags) =>
      session.perform(async (signal) => {
        const { benchProduce } = await import('./bench-produce.ts')
        return await benchProduce(session.io, flags, signal)
      }),
    )
}

function addConsume(bench: Command, session: Session): void {
  const consume = bench
    .command('consume')
    .description('Consume messages and measure from when each was made to when it came.')
    .summary('consume, with the time since each message was made')
    .optionsGroup('Load:')
    .option('--topic <name>', 'the topic', DEFAULT_TOPIC)
    .option('--group <name>', 'the consumer group', DEFAULT_GROUP)
    .option(
      '--from <where>',
      'where a new group begins: first, last, a time, or 10m (ten minutes ago)',
      'last',
    )
    .option(
      '--consumers <number>',
      'how many members the group gets, each with its own connections',
      wholeNumber(1, 64),
      1,
    )
    .option(
      '--concurrency <number>',
      'how many messages each member handles at once',
      wholeNumber(1, 10_000),
      20,
    )
    .option('--tag <expression>', 'consume only messages with these tags')
    .option('--idle <span>', 'end when no message has come for this long', '5s')
  addLimits(consume, undefined, 'delete the group afterwards, unless it was there before')
  consume
    .addHelpText(
      'after',
      `${examples(
        'apogee bench consume --duration 30s',
        'apogee bench consume --group fresh --from first --count 1000000 -o json',
      )}
Latencies are as exact as the clocks of the two machines agree.
`,
    )
    .action((flags: ConsumeBenchFlags) =>
      session.perform(async (signal) => {
        const { benchConsume } = await import('./bench-consume.ts')
        return await benchConsume(session.io, flags, signal)
      }),
    )
}

function addLimits(command: Command, duration: string | undefined, clean: string): void {
  const help =
    duration === undefined ? 'end after this time' : `end after this time (default: ${duration})`
  command
    .optionsGroup('End:')
    .option('--duration <span>', help)
    .option('--count <number>', 'end after so many messages', wholeNumber(1))
    .option('--clean', clean)
  addConnectionOptions(command)
    .optionsGroup('Output:')
    .addOption(
      new Option('-o, --output <form>', 'the form of the result')
        .choices(['text', 'json'])
        .default('text'),
    )
    .option('--verbose', 'show the stack trace of an error')
}
