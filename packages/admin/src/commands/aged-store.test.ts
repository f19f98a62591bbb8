// Runs the commands that show or take offsets on stores of several ages. Relative to the age, their output must match.
import { deepEqual, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerHost, systemQueues, writeAgedStore } from '@apogee/broker/testing'
import { BROKER_1, commandOf } from '../testing/admin-world.ts'
import { DeadLetterWorld, names } from '../testing/dead-letter-world.ts'
import { parse } from '../testing/sweep-commands.ts'
import { isStream } from './command.ts'
import { readOptions } from './read-options.ts'

const VALUES = { mappedFileSizeCommitLog: 64 * 1024, maxMessageSize: 48 * 1024 }
/** A number this close to a limit is taken for an offset. */
const NEAR = 100_000

function commandLines(offset: number, id: string): [name: string, line: string][] {
  const queue = '--broker broker-1 --queue 0'
  return [
    ['topic stats', 'orders'],
    ['topic queue-entries', `orders -q 0 -i ${offset - 1}`],
    ['message find', 'orders --key k'],
    ['message print', '-t orders'],
    ['message consume', `orders -b broker-1 -i 0 -o ${offset}`],
    ['message decode-id', `-i ${id}`],
    ['queryMsgByOffset', `-t orders -b broker-1 -i 0 -o ${offset}`],
    ['group reset-offset', 'billing -t orders --to earliest'],
    ['group lag', 'billing'],
    ['group reset-offset', `billing -t orders --to offset:${offset} ${queue}`],
    ['group skip-message', `billing -t orders --offset ${offset} ${queue}`],
    ['message show', `${id} -t orders`],
    ['group clone-offset', '-s billing -d copy -t orders'],
    ['group list', ''],
    ['resetOffsetByTime', '-g billing -t orders -s now'],
    ['dlq resolve', 'billing --max 4'],
    ['dlq list', 'billing'],
    ['dlq resend', 'billing'],
    ['broker consume-stats', `-b ${BROKER_1}`],
  ]
}

async function outputOf(world: DeadLetterWorld, name: string, line: string): Promise<unknown> {
  const command = commandOf(name)
  const options = readOptions(command, parse(command, line), world.world.clock.wallMs())
  const result = command.run(world.context(new AbortController().signal), options)
  if (!isStream(result)) return result
  const pages = []
  for await (const page of result) pages.push(page)
  return pages
}

async function outputsAround(queueLimit: number, logLimit: number): Promise<string[]> {
  const world = new DeadLetterWorld(1, VALUES)
  const { simHost, values } = world.node(brokerHost(1))
  const topics = { ...systemQueues(values), orders: 4, '%DLQ%billing': 1, '%RETRY%billing': 1 }
  const age = { logOffset: logLimit - 700, queueOffset: queueLimit - 3, topics }
  await world.settle(writeAgedStore(values, age, simHost.boot()))
  await world.startNameServer()
  await world.startBroker(1)
  await world.prepare()
  await world.send('orders', 6, { keys: 'k' })
  await world.bury(names(6))
  const last = await world.settle(
    world.admin.messages.byOffset('orders', 'broker-1', 0, queueLimit + 2),
  )
  const relative = (value: number): string => {
    if (Math.abs(value - queueLimit) < NEAR) return `queue(${value - queueLimit})`
    return Math.abs(value - logLimit) < NEAR ? `log(${value - logLimit})` : String(value)
  }
  const outputs: string[] = []
  for (const [name, line] of commandLines(queueLimit, last.offsetMsgId)) {
    const text = JSON.stringify(await world.settle(outputOf(world, name, line)))
      .replace(/0A00000100002A9F(\w{16})/g, (_, hex: string) => relative(Number.parseInt(hex, 16)))
      // Times differ slightly, also those in the IDs that producers assign.
      .replace(/Ms":\d+|\b[0-9A-F]{32}\b/g, 'time')
      .replace(/\b\d{10,}\b/g, (digits) => relative(Number(digits)))
    outputs.push(`${name}: ${text}`)
  }
  return outputs
}

test('commands give the same results at queue offsets up to 2^45 and log offsets up to 2^53', async () => {
  const expected = await outputsAround(2_000_000_000, 2 ** 30)
  for (const part of ['queue(-3)', 'queue(3)', 'log(-', 'log(0)'])
    ok(expected.join().includes(part), part)
  deepEqual(await outputsAround(2 ** 31, 2 ** 32), expected)
  deepEqual(await outputsAround(2 ** 32, 2 ** 40), expected)
  deepEqual(await outputsAround(2 ** 45, 2 ** 53 - 2 ** 30), expected)
})
