import { deepEqual, match } from 'node:assert/strict'
import { test } from 'node:test'
import { AdminWorld, BROKER_1, BROKER_2, commandOf } from '../testing/admin-world.ts'
import { outputToJson } from './format-output.ts'
import { confirmationOf } from './partial-output.ts'

async function pair(): Promise<AdminWorld> {
  const world = new AdminWorld(1, { haAllowedPeers: '10.0.0.0/24' })
  await world.startNameServer()
  await world.startBroker(1)
  await world.startBroker(2, { brokerName: 'broker-1', brokerRole: 'SLAVE', brokerId: 1 })
  await world.topic('orders')
  await world.settle(world.admin.groups.create('billing'))
  await world.send('orders', 1, { keys: 'k' })
  await world.pass(15_000)
  return world
}

async function missedByEvents(world: AdminWorld): Promise<string[]> {
  const { problems } = await world.settle(world.admin.history.events())
  return problems.map(({ target }) => target)
}

test('a slave that answers for its dead master is reported as a warning', async () => {
  const world = await pair()
  world.machineAt(BROKER_1).kill()
  await world.pass(2_000)
  for (const [name, options] of [
    ['group lag', { group: 'billing' }],
    ['group list', {}],
    ['topic stats', { topic: 'orders' }],
    ['queryMsgByKey', { topic: 'orders', key: 'k' }],
  ] as const) {
    const output = await world.run(name, options)
    deepEqual(output.problems ?? [], [], name)
    match(String(output.warnings), /broker-1 has no master: its replica 10\.0\.0\.2:10911/, name)
    match(JSON.stringify(outputToJson(output)), /"downMembers":\[\{"target":"broker-1"/, name)
  }
  deepEqual(await missedByEvents(world), [BROKER_1])
})

test('the confirmation of a recovery command does not ask for the lost master', async () => {
  const world = await pair()
  world.machineAt(BROKER_1).kill()
  await world.pass(2_000)
  const context = world.context(new AbortController().signal)
  const command = { ...commandOf('broker accept-loss'), loss: async () => 'Messages are lost.' }
  const text = await world.settle(confirmationOf(command, context, { brokerName: 'broker-1' }))
  deepEqual(text, 'Messages are lost.')
})

test('a dead slave is named until it is retired', async () => {
  const world = await pair()
  deepEqual(await missedByEvents(world), [])
  world.machineAt(BROKER_2).kill()
  await world.pass(2_000)
  deepEqual(await missedByEvents(world), [BROKER_2])
  await world.settle(world.admin.retirement.forgetSlaves('broker-1'))
  deepEqual(await missedByEvents(world), [])
})

test('a dead Raft member is named until it is removed', async () => {
  const world = await AdminWorld.startRaft(1)
  await world.pass(3_000)
  deepEqual(await missedByEvents(world), [])
  world.machine('10.0.0.3').kill()
  await world.pass(5_000)
  deepEqual(await missedByEvents(world), ['raft/n2'])
  await world.run('broker remove-member', { brokerName: 'raft', id: 'n2' })
  deepEqual(await missedByEvents(world), [])
})
