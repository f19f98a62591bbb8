import { match } from 'node:assert/strict'
import { test } from 'node:test'
import { Admin, checkMigration } from '@apogee/admin'
import { BrokerConfig, StoppedApacheStore } from '@apogee/broker'
import { ServerWorld } from '@apogee/broker/testing'
import { RequestCode, SystemTopic } from '@apogee/protocol'
import { convertStore } from '@apogee/store'
import { DLedgerStore } from '@apogee/store/testing'

const FILE_SIZE = 65_536

function showApacheNameServer(admin: Admin): void {
  // Only Apogee's NameServer reports this setting.
  const invoke = admin.transport.invoke.bind(admin.transport)
  admin.transport.invoke = async (address, request, timeoutMs) => {
    const response = await invoke(address, request, timeoutMs)
    if (request.code !== RequestCode.GET_NAMESRV_CONFIG) return response
    return {
      ...response,
      body: Buffer.from(String(response.body).replace('accessControlDryRun', 'x')),
    }
  }
}

test('a DLedger store passes against its conversion, but not against a shorter one or a new group', async () => {
  const world = new ServerWorld(1)
  await world.startNameServer()
  const node = world.node('10.0.0.1', {
    brokerName: 'broker-a',
    enableDLegerCommitLog: true,
    dLegerPeers: 'n0-10.0.0.1:40911',
    dLegerSelfId: 'n0',
    mappedFileSizeCommitLog: FILE_SIZE,
    mappedFileSizeConsumeQueue: 2000,
    maxMessageSize: 16_384,
  })
  await node.start()
  const target = node.services.store.options
  node.simHost.replaceDisk()
  const env = node.simHost.boot()
  const old = new DLedgerStore(env.disk, '/old', 0, { fileSize: FILE_SIZE })
  old.nowMs = env.clock.wallMs() - 1000
  for (let i = 0; i < 20; i++) old.add({ queueId: i % 2, body: Buffer.alloc(10_000) })
  const properties = new Map(Object.entries({ DELAY: '18', REAL_TOPIC: 'T', REAL_QID: '0' }))
  old.add({ topic: SystemTopic.SCHEDULE, queueId: 17, properties })
  old.write('config/consumerOffset.json', Buffer.from('{"offsetTable":{"T@g":{0:2}}}'))
  await world.settle(convertStore({ ...env, source: old.source, target }))
  node.kill()
  await node.start()
  await world.pass(5000)
  old.disk = node.env!.disk

  const { nameservers } = world
  const admin = Admin.connect({ namesrvAddrs: nameservers }, world.world.host('10.0.2.2').boot())
  const deps = {
    admin,
    nameservers,
    connection: [],
    ownHosts: [],
    timeoutMs: 3000,
    judgeSettings: () => [],
    now: () => admin.transport.clock.wallMs(),
  }
  const findings = async (): Promise<string[]> => {
    const config = BrokerConfig.of({ ...node.values, storePathRootDir: '/old' })
    const oldStore = new StoppedApacheStore(config, new Map(), old.disk)
    const { checks } = await checkMigration({ ...deps, oldStore })
    return checks.filter(({ id }) => id === 'old-store').map(({ message }) => message)
  }
  match((await world.settle(findings())).join(), /^has the messages, topics, groups, offsets of/)
  old.add()
  match((await world.settle(findings())).join(), /^lacks messages of .old: T:0$/)

  showApacheNameServer(admin)
  const uncompared = async (): Promise<string> => {
    const { checks } = await world.settle(checkMigration(deps))
    const { message, status } = checks.find(({ id }) => id === 'old-store')!
    return `${status}: ${message}`
  }
  match(await uncompared(), /^warning: was not compared/)
  await node.stop()
  await world.pass(1000)
  node.simHost.replaceDisk()
  await node.start()
  await world.pass(30_000)
  const queue = { address: node.address, brokerName: 'broker-a', queueId: 0 }
  await world.settle(admin.messages.send({ topic: 'broker-a', body: Buffer.from('new') }, queue))
  match(await uncompared(), /^skipped: was started on empty stores/)
})
