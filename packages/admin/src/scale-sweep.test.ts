// Runs every operation and command against large tables. APOGEE_LONG=10 gives the sizes of docs/reference/limits.md.
import { deepEqual, ok } from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { runCount } from '@apogee/base/testing'
import { brokerHost, nameServerHost } from '@apogee/broker/testing'
import { longestTurn, TURN_STEPS_MAX } from '@apogee/env/testing'
import { RemotingClient } from '@apogee/remoting'
import { AdminError, type Problem } from './admin-error.ts'
import { confirmationOf } from './commands/partial-output.ts'
import { readOptions } from './commands/read-options.ts'
import { commandOf } from './testing/admin-world.ts'
import type { DeadLetterWorld } from './testing/dead-letter-world.ts'
import { largeMasters, largeRaftGroup, sizeOf } from './testing/large-cluster.ts'
import { COMMANDS, MESSAGE, OPERATIONS } from './testing/outage-entries.ts'
import {
  ENDLESS,
  MORE_COMMANDS,
  MORE_OPERATIONS,
  NEEDS_RAFT,
  REFUSED,
  REPEATS_OTHERS,
} from './testing/scale-entries.ts'
import { contextOf, parse } from './testing/sweep-commands.ts'

const SIZE = sizeOf(Math.min(runCount({ quick: 2000, long: 10_000 }), 100_000))
const BODY_BYTES_MAX = 4 * 1024 * 1024
/** One record of a snapshot has up to 500 groups, which take a little more than TURN_STEPS_MAX. */
const RAFT_STEPS_MAX = 150_000
const HOSTS = [nameServerHost(1), brokerHost(1), brokerHost(2), brokerHost(3)]

type Resources = Record<string, Record<string, (...args: unknown[]) => unknown>>
type Result = { readonly problems?: readonly Problem[] } | AsyncIterable<Result> | undefined | null
type Run = (world: DeadLetterWorld, name: string) => Promise<Problem[]>

async function problemsOf(result: Result): Promise<Problem[]> {
  if (typeof result !== 'object' || result === null) return []
  if (!(Symbol.asyncIterator in result)) return [...(result.problems ?? [])]
  const problems: Problem[] = []
  for await (const output of result) problems.push(...(await problemsOf(output)))
  return problems
}

const runOperation: Run = async ({ admin }, name) => {
  const entry = MORE_OPERATIONS[name] ?? OPERATIONS[name]!
  const args = typeof entry === 'function' ? [...(await entry(admin))] : [...entry]
  if (args[0] === MESSAGE) args[0] = await admin.messages.byOffset('orders', 'broker-1', 0, 0)
  const [resource, method] = name.split('.') as [string, string]
  const result = await (admin as unknown as Resources)[resource]![method]!(...args)
  return await problemsOf(result as Result)
}

const runCommand: Run = async (world, name) => {
  const command = commandOf(name)
  const context = contextOf(world, world.admin)
  const raw = parse(command, MORE_COMMANDS[name] ?? COMMANDS[name]!)
  const options = readOptions(command, raw, context.clock.wallMs())
  await confirmationOf(command, context, options)
  const result = await command.run(context, options)
  if (name !== ENDLESS || !(Symbol.asyncIterator in result)) return await problemsOf(result)
  for await (const output of result) return await problemsOf(output)
  throw new Error('no output')
}

/** Returns a function that reports the largest body of any client or server since its last call. */
function watchBodies(t: TestContext): () => { bytes: number; code: number } {
  const invoke = Reflect.get(RemotingClient.prototype, 'invoke')
  let largest = { bytes: 0, code: 0 }
  RemotingClient.prototype.invoke = async function (address, request, ...rest) {
    const response = await invoke.call(this, address, request, ...rest)
    const bytes = Math.max(request.body?.length ?? 0, response.body.length)
    if (bytes > largest.bytes) largest = { bytes, code: request.code }
    return response
  }
  t.after(() => Reflect.set(RemotingClient.prototype, 'invoke', invoke))
  return () => {
    const found = largest
    largest = { bytes: 0, code: 0 }
    return found
  }
}

async function sweep(
  t: TestContext,
  world: DeadLetterWorld,
  entries: readonly (readonly [string, Run])[],
  stepsMax = TURN_STEPS_MAX,
): Promise<void> {
  const hosts = HOSTS.map((host) => world.machine(host))
  const takeLargestBody = watchBodies(t)
  const faults: string[] = []
  const measure = async (name: string, action: () => Promise<void>): Promise<void> => {
    const { host, stack, steps } = await longestTurn(hosts, action)
    if (steps > stepsMax) faults.push(`${name}: ${steps} steps on ${host}\n${stack}`)
    const { bytes, code } = takeLargestBody()
    if (bytes > BODY_BYTES_MAX) faults.push(`${name}: ${bytes} bytes for request ${code}`)
  }
  for (const [name, run] of entries) {
    await measure(name, async () => {
      try {
        const problems = await world.settle(run(world, name))
        if (problems.length > 0) faults.push(`${name}: ${problems[0]!.message}`)
      } catch (error) {
        if (!(error instanceof AdminError && REFUSED.test(name)))
          faults.push(`${name}: ${String(error)}`)
      }
      await world.pass(100)
    })
  }
  await measure('periodic work', () => world.pass(31_000))
  ok(faults.length === 0, faults.join('\n'))
}

function entriesOf(list: object, run: Run, needsRaft: boolean): [string, Run][] {
  const names = Object.keys(list).filter((name) => NEEDS_RAFT.test(name) === needsRaft)
  return names.filter((name) => name !== REPEATS_OTHERS).map((name) => [name, run])
}

test('every operation and command has an input', () => {
  const lacking = (list: object, more: object): string[] =>
    Object.entries(list).flatMap(([name, entry]) => (entry === null && !(name in more) ? name : []))
  deepEqual([...lacking(OPERATIONS, MORE_OPERATIONS), ...lacking(COMMANDS, MORE_COMMANDS)], [])
})

test('every operation succeeds with short turns and bounded frames', async (t) => {
  await sweep(t, await largeMasters(SIZE), entriesOf(OPERATIONS, runOperation, false))
})

test('every command succeeds with short turns and bounded frames', async (t) => {
  await sweep(t, await largeMasters(SIZE), entriesOf(COMMANDS, runCommand, false))
})

test('every Raft operation and command succeeds with short turns and bounded frames', async (t) => {
  const operations = entriesOf(OPERATIONS, runOperation, true)
  const commands = entriesOf(COMMANDS, runCommand, true)
  await sweep(t, await largeRaftGroup(SIZE), [...operations, ...commands], RAFT_STEPS_MAX)
})
