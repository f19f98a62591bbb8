import { deepEqual, equal, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeRequestCode, ResponseCode, STANDBY_ID_BASE } from '@apogee/protocol'
import { BrokerConfig } from '../../config/broker-config.ts'
import { ClusterWorld } from '../slave/testing/cluster-world.ts'

test('standbyOf must list the NameServers of another site', () => {
  for (const standbyOf of ['http://example.com/nsaddr', 'a:port', ';', 'a:9876;b:9876'])
    throws(() => BrokerConfig.of({ namesrvAddr: 'b:9876', standbyOf }), /standbyOf=/)
})

test('neither changing nor removing standbyOf promotes a standby', async () => {
  const node = new ClusterWorld(1).node('10.0.0.1')
  for (const standbyOf of ['10.1.1.1:9876', '10.1.1.2:9876', '']) {
    const { config } = await node.start({ standbyOf })
    equal(config.values.brokerId, STANDBY_ID_BASE)
    equal(config.forRestart(10_911).values.brokerRole, 'ASYNC_MASTER')
    deepEqual(node.services.site.status()!.otherSites, [standbyOf || '10.1.1.2:9876'])
    await node.stop()
  }
})

test('requests about sites leave a broker without a standby unchanged', async () => {
  const cluster = new ClusterWorld(1)
  const node = cluster.node('10.0.0.1')
  await cluster.startNameServers()
  await node.start()
  const header = { isSameSite: 'false', epoch: '5', storeId: 'a'.repeat(24), acceptLoss: 'true' }
  const codeOf = async (code: number): Promise<number> => {
    const request = {
      code,
      fields: new Map(Object.entries(header)),
      body: Buffer.from('{"epoch":5}'),
    }
    return (await cluster.ask(node.address, request)).code
  }
  equal(await codeOf(ApogeeRequestCode.EXCHANGE_SITE), ResponseCode.INVALID_PARAMETER)
  equal(await codeOf(ApogeeRequestCode.STOP_SITE_WRITES), ResponseCode.SERVICE_NOT_AVAILABLE)
  equal(await codeOf(ApogeeRequestCode.SWITCH_SITE), ResponseCode.SUCCESS)
  equal(await codeOf(ApogeeRequestCode.FORGET_STANDBY), ResponseCode.SUCCESS)
  equal((await cluster.send(node, 'orders', 'x')).code, ResponseCode.SUCCESS)
  equal(node.simHost.disk.exists('/store/config/site.json'), false)
})
