import { deepEqual } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeRequestCode } from '@apogee/protocol'
import { BrokerWorld } from '../testing/broker-world.ts'

test("the label request_code names Apogee's own requests", async () => {
  const world = new BrokerWorld(1)
  const broker = await world.start()
  const request = { code: ApogeeRequestCode.BEGIN_BACKUP }
  await world.settle(world.client('10.0.0.2').invoke(world.address, request, 3_000))
  const codes = [...broker.metrics()].flatMap(({ labels }) => labels['request_code'] ?? [])
  deepEqual([...new Set(codes)], ['begin_backup'])
})
