import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { globSync, readFileSync } from 'node:fs'
import { type TestContext, test } from 'node:test'
import { credentialsFor, SECURED } from '@apogee/broker/testing'
import { Admin } from './admin.ts'
import { AdminError, type Problem } from './admin-error.ts'
import { adminCommands } from './commands/all-commands.ts'
import { isStream } from './commands/command.ts'
import { confirmationOf } from './commands/partial-output.ts'
import { readOptions } from './commands/read-options.ts'
import { commandOf } from './testing/admin-world.ts'
import { DeadLetterWorld } from './testing/dead-letter-world.ts'
import { addMaster, LOST, OUTAGES, type Outage, takeDown } from './testing/outage.ts'
import { COMMANDS, MESSAGE, OPERATIONS, ROUTES_ONLY } from './testing/outage-entries.ts'
import { contextOf, parse } from './testing/sweep-commands.ts'
import { AdminTransport } from './transport/admin-transport.ts'

type Resources = Record<string, Record<string, (...args: unknown[]) => unknown>>

/** `private` does not exist at run time, so the source tells which methods are public. */
function operationsOf(admin: Admin): string[] {
  const sources = globSync(`${import.meta.dirname}/**/*.ts`).map((one) => readFileSync(one, 'utf8'))
  const methodsOf = (type: object | null): string[] => {
    if (type === null || type === Object.prototype) return []
    const source = sources.find((one) => one.includes(`class ${type.constructor.name} `))!
    const isPublic = (name: string): boolean =>
      name !== 'constructor' &&
      !new RegExp(`(?:private|protected) (?:async )?\\*?${name}[(<]`).test(source)
    return [
      ...Object.getOwnPropertyNames(type).filter(isPublic),
      ...methodsOf(Reflect.getPrototypeOf(type)),
    ]
  }
  return Object.entries(admin as unknown as Resources)
    .filter(([resource]) => resource !== 'transport')
    .flatMap(([resource, one]) =>
      methodsOf(Reflect.getPrototypeOf(one)).map((name) => `${resource}.${name}`),
    )
}

/** The Admin waits for a hung master only once, so that the master stays registered throughout the sweep. */
async function during(outage: Outage): Promise<{ world: DeadLetterWorld; admin: Admin }> {
  const secured = { keys: credentialsFor('admin'), namesrv: SECURED }
  // The test consumer does not sign its heartbeats.
  const values = { ...SECURED, authenticationWhitelist: '34', authorizationWhitelist: '34' }
  const world = new DeadLetterWorld(1, values, undefined, secured)
  await world.startNameServer()
  await world.startBroker(1)
  await takeDown(world, await addMaster(world), outage)
  await world.consumer({ group: 'billing', topic: 'orders' })
  return { world, admin: new Admin(world.admin.transport.sparing(5_000)) }
}

/** Returns what a result or an error says about missing servers. */
async function reportOf(run: () => unknown): Promise<string> {
  try {
    const result = (await run()) as AsyncIterable<unknown> & { problems?: Problem[] }
    if (Symbol.asyncIterator in result) for await (const item of result) ok(item)
    return JSON.stringify(result.problems ?? [])
  } catch (error) {
    if (error instanceof AdminError) return error.message
    throw error
  }
}

test('every operation and command has an entry in testing/outage-entries.ts', () => {
  deepEqual(Object.keys(OPERATIONS).sort(), operationsOf(new DeadLetterWorld(1).admin).sort())
  const commands = adminCommands.map(({ name, path }) => path?.join(' ') ?? name!)
  deepEqual(Object.keys(COMMANDS).sort(), commands.sort())
})

for (const outage of OUTAGES) {
  const isExempt = (name: string): boolean => outage === 'hung' && ROUTES_ONLY.test(name)

  test(`every operation names a ${outage} master`, async () => {
    const { admin, world } = await during(outage)
    const message = await world.settle(admin.messages.byOffset('orders', 'broker-1', 0, 0))
    const silent: string[] = []
    for (const [name, entry] of Object.entries(OPERATIONS)) {
      if (entry === null || isExempt(name)) continue
      const [resource, method] = name.split('.') as [string, string]
      const args = entry.map((one) => (one === MESSAGE ? message : one))
      const run = (): unknown => (admin as unknown as Resources)[resource]![method]!(...args)
      const report = await world.settle(reportOf(run))
      if (!LOST.test(report)) silent.push(`${name}: ${report}`)
    }
    deepEqual(silent, [])
    equal((await world.settle(admin.cluster.brokers())).length, outage === 'hung' ? 2 : 1)
  })

  test(`every command and confirmation names a ${outage} master`, async () => {
    const { admin, world } = await during(outage)
    const context = contextOf(world, admin)
    const silent: string[] = []
    for (const [name, line] of Object.entries(COMMANDS)) {
      if (line === null || isExempt(name)) continue
      const command = commandOf(name)
      const run = async (): Promise<unknown> => {
        const options = readOptions(command, parse(command, line), context.clock.wallMs())
        const question = await confirmationOf(command, context, options)
        if (question !== null && !LOST.test(question)) silent.push(`${name}: ${question}`)
        const result = command.run(context, options)
        if (!isStream(result)) return await result
        for await (const output of result) if (output.problems?.length) return output
        return {}
      }
      const report = await world.settle(reportOf(run))
      if (!LOST.test(report)) silent.push(`${name}: ${report}`)
    }
    deepEqual(silent, [])
  })
}

const REPLICA_SETS = {
  'Raft leader': [0, 1, 2].map((id) => ({
    enableDLegerCommitLog: true,
    dLegerPeers: 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911',
    dLegerSelfId: `n${id}`,
    preferredLeaderId: 'n2',
  })),
  slave: [{}, { brokerRole: 'SLAVE', brokerId: 1 }, { brokerRole: 'SLAVE', brokerId: 2 }],
} as const
/** Matches the third member by id or by address. */
const LOST_MEMBER = /[/ ]n2\b|10\.0\.0\.3:10911/

/** Returns a function that tells whether both surviving members were asked since its last call. */
function watchRequests(t: TestContext): () => boolean {
  const { mock } = t.mock.method(AdminTransport.prototype, 'invoke')
  return () => {
    const asked = new Set(mock.calls.map((call) => call.arguments[0]))
    mock.resetCalls()
    return asked.has('10.0.0.1:10911') && asked.has('10.0.0.2:10911')
  }
}

for (const [lost, members] of Object.entries(REPLICA_SETS)) {
  test(`every command that asks several members names a dead ${lost}`, async (t) => {
    const secured = { keys: credentialsFor('admin'), namesrv: SECURED }
    const values = { ...SECURED, brokerName: 'broker-1', haAllowedPeers: '10.0.0.0/24' }
    const world = new DeadLetterWorld(1, values, undefined, secured)
    await world.startNameServer()
    for (const [at, member] of members.entries())
      await world.startBroker(at + 1, { ...values, ...member })
    await world.pass(15_000)
    await world.prepare()
    world.machine('10.0.0.3').kill()
    await world.pass(15_000)
    const context = contextOf(world, world.admin)
    const askedSeveral = watchRequests(t)
    const named: string[] = []
    const silent: string[] = []
    for (const [name, line] of Object.entries(COMMANDS)) {
      // These read from the broker in a message id, which needs no other member.
      if (line === null || /^message (?:show|resend)$/.test(name)) continue
      const command = commandOf(name)
      const run = async (): Promise<unknown> => {
        const options = readOptions(command, parse(command, line), context.clock.wallMs())
        const result = command.run(context, options)
        const output = isStream(result)
          ? (await result[Symbol.asyncIterator]().next()).value
          : await result
        return { problems: [output?.problems, output?.downMembers] }
      }
      const report = await world.settle(reportOf(run))
      if (!askedSeveral()) continue
      if (LOST_MEMBER.test(report)) named.push(name)
      else silent.push(`${name}: ${report}`)
    }
    deepEqual(silent, [])
    for (const name of ['access audit', 'cluster events', 'cluster list'])
      ok(named.includes(name), name)
    match(await world.settle(reportOf(() => world.admin.history.samples())), LOST_MEMBER)
  })
}
