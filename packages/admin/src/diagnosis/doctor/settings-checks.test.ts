import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { BrokerConfig } from '@apogee/broker'
import { RequestCode } from '@apogee/protocol'
import { MigrationWorld } from '../../testing/migration-world.ts'
import { examine } from './examine.ts'
import { checkUnsupportedSettings } from './settings-checks.ts'

const REQUESTED = {
  coldDataFlowControlEnable: 'true',
  disableConsumeIfConsumerReadSlowly: 'true',
  disappearTimeAfterStart: '5000',
  filterServerNums: '1',
  filterSupportRetry: 'TRUE',
  maxMsgsNumBatch: '100',
  readUnCommitted: 'true',
  timerCongestNumEachSlot: '1000',
  timerStopEnqueue: 'true',
}

test('each unsupported setting is a warning at startup, and a problem even after a restart in place', () => {
  const broker = { address: 'a:1', brokerId: 0, brokerName: 'a', clusterName: 'c' }
  for (const entry of Object.entries(REQUESTED)) {
    const { config, problems } = BrokerConfig.from(new Map([entry]))
    const checks = checkUnsupportedSettings({ ...broker, config: config.forRestart(10911).dump() })
    deepEqual(
      [...problems.map((one) => one.severity), ...checks.map((one) => one.status)],
      ['warning', 'problem'],
      entry[0],
    )
  }
})

test('migrate check reports them for any broker, and doctor for Apogee brokers, with differing zones', async () => {
  const world = await MigrationWorld.pair()
  const findings = async (): Promise<string> =>
    (await world.settle(examine(world.deps)))
      .filter(({ id }) => id === 'settings')
      .map(({ message, status }) => `${status}: ${message}`)
      .join('\n')
  equal(await findings(), '')
  const slave = {
    brokerName: 'broker-1',
    brokerRole: 'SLAVE',
    brokerId: 1,
    zone: 'east',
    timerStopEnqueue: true,
  } as const
  await world.startBroker(2, slave)
  await world.pass(5000)
  match(await findings(), /^warning: has the zone "east".*$/)
  match((await world.check()).failed, /^settings: timerStopEnqueue=true has no effect.*$/)
  world.apache.clear()
  match(await findings(), /^problem: timerStopEnqueue=true has no effect/)
})

test('migrate check reports clusterTest of an Apache NameServer', async () => {
  const world = await MigrationWorld.pair()
  const { transport } = world.admin
  const invoke = transport.invoke.bind(transport)
  transport.invoke = async (address, request, timeoutMs) => {
    const response = await invoke(address, request, timeoutMs)
    if (request.code === RequestCode.GET_NAMESRV_CONFIG)
      return { ...response, body: Buffer.from('clusterTest=true') }
    if (request.code !== RequestCode.GET_BROKER_CLUSTER_INFO) return response
    return {
      ...response,
      body: Buffer.from(String(response.body).replace('knownBrokers', 'other')),
    }
  }
  match((await world.check()).failed, /^settings: clusterTest=true has no effect.*$/)
})

test('enableMultiDispatch is a problem only on an Apogee broker', () => {
  const config = new Map([['enableMultiDispatch', 'true']])
  const broker = { address: 'a:1', brokerId: 0, brokerName: 'a', clusterName: 'c', config }
  deepEqual(checkUnsupportedSettings(broker), [])
  equal(checkUnsupportedSettings(broker, new Map())[0]?.status, 'problem')
})

test('an ignored queue time limit is a warning that names the limit in effect', () => {
  const broker = { address: 'a:1', brokerId: 0, brokerName: 'a', clusterName: 'c' }
  const findings = (...keys: string[]): string => {
    const { config } = BrokerConfig.from(new Map(keys.map((key) => [key, '9000'])))
    const checks = checkUnsupportedSettings({ ...broker, config: config.dump() }, new Map())
    return checks.map(({ message, status }) => `${status}: ${message}`).join()
  }
  for (const [ignored, applied] of [
    ['waitTimeMillsInLitePullQueue', 'waitTimeMillsInPullQueue'],
    ['waitTimeMillsInTransactionQueue', 'waitTimeMillsInAckQueue'],
  ] as const) {
    match(findings(ignored), new RegExp(`^warning: ${ignored}=9000 .* ${applied}=`))
    equal(findings(applied), '')
    equal(findings(ignored, applied), '')
  }
})
