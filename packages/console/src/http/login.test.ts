import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { credentialsFor } from '@apogee/broker/testing'
import { ConsoleWorld } from '../testing/console-world.ts'

const REMOTE = { peer: '192.168.1.7', headers: { host: 'mq.example' } }
const password = credentialsFor('ops').secretKey

test('a session ends with a logout, a new password, a disabled user, and after twelve hours', async () => {
  const world = await ConsoleWorld.open(26_020, true)
  const { access, users } = world.admin
  await world.settle(access.grant('ops', { observes: true }, { password }))
  equal(
    (await world.call('session.login', { user: 'ops', password: 'guess' })).code,
    'CONSOLE_LOGIN_FAILED',
  )
  const ends: [() => Promise<unknown>, () => Promise<unknown>][] = [
    [() => world.call('session.logout'), async () => {}],
    [
      () => world.settle(users.update('ops', { password: 'another' })),
      () => world.settle(users.update('ops', { password })),
    ],
    [
      () => world.settle(users.update('ops', { isEnabled: false })),
      () => world.settle(users.update('ops', { isEnabled: true })),
    ],
    [
      async () => {
        // Nothing runs in between, so that the simulated hours pass quickly.
        await world.master.stop()
        await world.pass(12 * 3_600_000)
      },
      () => world.master.start(),
    ],
  ]
  for (const [end, undo] of ends) {
    match(
      (await world.logIn('ops')).headers['set-cookie']!,
      /^apogee8082=[\w-]{43}; HttpOnly; SameSite=Strict$/,
    )
    const headers = { cookie: world.cookie }
    equal((await world.call('topics.list', {}, { headers })).status, 200)
    await end()
    equal((await world.call('topics.list', {}, { headers })).code, 'CONSOLE_LOGIN_NEEDED')
    await undo()
    equal((await world.call('topics.list', {}, { headers })).code, 'CONSOLE_LOGIN_NEEDED')
  }
})

test('a program sends Basic credentials, which do not count for a browser', async () => {
  const world = await ConsoleWorld.open(26_021, true)
  const basic = (text: string): string => `Basic ${Buffer.from(text).toString('base64')}`
  const authorization = basic(`admin:${credentialsFor('admin').secretKey}`)
  const statusOf = async (headers: Record<string, string>): Promise<number> =>
    (await world.call('topics.list', {}, { headers })).status
  equal(await statusOf({ authorization }), 200)
  equal(await statusOf({ authorization: basic('admin:guess') }), 401)
  equal(await statusOf({ authorization, origin: 'http://localhost:8082' }), 401)
})

test('a console on its own is open to other machines only while it knows that the cluster has access control', async () => {
  const open = await ConsoleWorld.open(26_022, false)
  equal((await open.call('topics.list')).status, 200)
  equal((await open.call('topics.list', {}, REMOTE)).code, 'CONSOLE_NOT_OPEN')
  equal((await open.logIn('admin')).code, 'CONSOLE_LOGIN_FAILED')
  const secured = await ConsoleWorld.open(26_023, true)
  await secured.master.stop()
  equal((await secured.call('session.get', {}, REMOTE)).code, 'CONSOLE_NOT_OPEN')
  equal((await secured.request({})).status, 200)
  await secured.master.start()
  await secured.pass(10_000)
  equal((await secured.call('topics.list', {}, REMOTE)).code, 'CONSOLE_LOGIN_NEEDED')
  match(
    (await secured.logIn('admin', { ...REMOTE, isTls: true })).headers['set-cookie']!,
    /; Secure$/,
  )
  equal((await secured.call('topics.list', {}, REMOTE)).status, 200)
})

test('rules and the audit log go by the address of the browser, if a server vouches for it', async () => {
  const world = await ConsoleWorld.open(26_024, true, { hasAccessControl: true })
  const control = world.master.broker!.access!
  const rights = { administers: true, sourceIps: ['192.168.1.0/24', '10.0.2.2'] }
  await world.settle(world.admin.access.grant('ops', rights, { password }))
  await world.logIn('ops')
  const create = async (voucher: string | null): Promise<unknown[]> => {
    const { status } = await world.call('topics.create', { topic: 'new' }, { voucher })
    const [entry] = (await world.settle(world.admin.access.audit({ limit: 1 }))).results
    await world.pass(2000)
    return [status, status === 200 ? entry!.host : null]
  }
  deepEqual(await create(control.voucherFor('192.168.1.7')), [200, '192.168.1.7'])
  deepEqual(await create(control.voucherFor('192.168.2.7')), [403, null])
  // A forged voucher counts as none, so the address is that of the console.
  deepEqual(await create(control.voucherFor('192.168.2.7')!.replace('.2.7', '.1.7')), [
    200,
    '10.0.2.2',
  ])
})

test('the pages learn which rights a user has, also for a topic that has no name yet', async () => {
  const world = await ConsoleWorld.open(26_025, true)
  const rules = [{ resource: 'Topic:shop-*', actions: ['Create'] }]
  await world.settle(
    world.admin.access.grant('ops', { observes: true, sendsTo: ['orders'], rules }, { password }),
  )
  await world.logIn('ops')
  const rights = [
    { type: 'Topic', name: 'orders', action: 'Pub' },
    { type: 'Topic', name: 'payments', action: 'Pub' },
    { type: 'Topic', action: 'Create' },
    { type: 'Topic', action: 'Delete' },
    { type: 'Cluster', action: 'Update' },
  ]
  deepEqual((await world.call('access.may', { rights })).value, [true, false, true, false, false])
})
