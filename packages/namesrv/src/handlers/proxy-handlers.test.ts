import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import { FakeConnection, HandlerBench } from '../testing/handler-bench.ts'
import { PROXIES_MAX } from './proxy-handlers.ts'

const fields = { grpcAddress: '0.0.0.0:8081', remotingAddress: 'mq.example:8080' }
const register = (bench: HandlerBench, connection: FakeConnection) =>
  bench.call(ApogeeRequestCode.REGISTER_PROXY, { fields, connection })

test('a proxy is listed until it disconnects or its registration expires', async () => {
  const [bench, connection] = [new HandlerBench(), new FakeConnection(2)]
  const listed = async (): Promise<unknown> =>
    JSON.parse(String((await bench.call(ApogeeRequestCode.GET_PROXIES)).body)).proxies
  await register(bench, connection)
  bench.nowMs += 90_000
  deepEqual(await listed(), [])
  await register(bench, connection)
  deepEqual(await listed(), [{ ...fields, host: '10.0.0.1', grpcAddress: '10.0.0.1:8081' }])
  connection.close('reset')
  deepEqual(await listed(), [])
})

test('the number of registered proxies is limited', async () => {
  const bench = new HandlerBench()
  for (let id = 0; id <= PROXIES_MAX; id++) {
    const { code } = await register(bench, new FakeConnection(id))
    equal(code, id < PROXIES_MAX ? ResponseCode.SUCCESS : ResponseCode.SYSTEM_BUSY)
  }
})
