import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeRequestCode, encodeRegisterBrokerBody, RequestCode } from '@apogee/protocol'
import { RequestCounts, routeSamples } from './namesrv-metrics.ts'
import { brokerBody, registerFields } from './testing/broker-body.ts'
import { FakeConnection, HandlerBench } from './testing/handler-bench.ts'

test('a dead or stopped broker has no master until it is retired', async () => {
  const bench = new HandlerBench()
  let id = 1
  const register = async (
    name: string,
    address: string,
    brokerId = '0',
  ): Promise<FakeConnection> => {
    const connection = new FakeConnection(++id)
    const body = encodeRegisterBrokerBody(brokerBody(['orders', 'payments']), false)
    const fields = registerFields(name, address, { brokerId })
    const { code, remark } = await bench.call(RequestCode.REGISTER_BROKER, {
      fields,
      body,
      connection,
    })
    equal(code, 0, remark ?? '')
    return connection
  }
  const figures = (): string[] =>
    Array.from(routeSamples(bench.routes.table), ({ labels, value }) => {
      return `${labels['node_id'] ?? labels['role'] ?? 'topics'} ${value}`
    })
  const retire = (brokerName: string): Promise<unknown> =>
    bench.call(ApogeeRequestCode.FORGET_BROKER, { fields: { brokerName, onlySlaves: 'false' } })
  const master = await register('a', '10.0.0.1:1')
  const slave = await register('a', '10.0.0.2:1', '1')
  await register('b', '10.0.0.3:1')
  deepEqual(figures(), ['a 1', 'b 1', 'master 2', 'slave 1', 'topics 2'])
  master.close('reset')
  await bench.call(RequestCode.UNREGISTER_BROKER, { fields: registerFields('b', '10.0.0.3:1') })
  deepEqual(figures(), ['b 0', 'a 0', 'master 0', 'slave 1', 'topics 2'])
  await retire('b')
  slave.close('reset')
  deepEqual(figures(), ['a 0', 'master 0', 'slave 0', 'topics 0'])
  const again = await register('a', '10.0.0.1:1')
  deepEqual(figures(), ['a 1', 'master 1', 'slave 0', 'topics 2'])
  again.close('reset')
  bench.nowMs += 86_400_000
  deepEqual(figures(), ['a 0', 'master 0', 'slave 0', 'topics 0'])
  await retire('a')
  deepEqual(figures(), ['topics 0'])
})

test('a standby site is not reported as lacking a master', async () => {
  const bench = new HandlerBench()
  const body = encodeRegisterBrokerBody(brokerBody([]), false)
  const fields = registerFields('a', '10.0.0.1:1', { brokerId: '1000000' })
  await bench.call(RequestCode.REGISTER_BROKER, { fields, body, connection: new FakeConnection(1) })
  const samples = [...routeSamples(bench.routes.table)]
  equal(samples.find(({ labels }) => labels['role'] === 'slave')?.value, 1)
  deepEqual(
    samples.filter(({ name }) => name.endsWith('has_master')),
    [],
  )
})

test('peers cannot make the table of requests grow without a limit', () => {
  const counts = new RequestCounts()
  counts.requestDone(RequestCode.GET_ROUTEINFO_BY_TOPIC, 0)
  for (let code = 0; code < 5000; code++) counts.requestDone(code, 0)
  counts.requestDone(RequestCode.GET_BROKER_CLUSTER_INFO, 1)
  const samples = [...counts.samples()]
  equal(samples.length, 1024)
  equal(samples.at(-1)?.labels['request_code'], 'get_broker_cluster_info')
  equal(samples.find(({ labels }) => labels['request_code'] === 'get_routeinfo_by_topic')?.value, 2)
})
