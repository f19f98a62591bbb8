import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { silentLogger } from '@apogee/base'
import { advertisedHost } from './advertised-host.ts'

test('message ids carry the address of a name, and another one with a warning when it has none', async () => {
  const warnings: object[] = []
  const log = { ...silentLogger, warn: (fields: object) => warnings.push(fields) }
  const resolve = (name: string): Promise<string> =>
    name === 'broker.example' ? Promise.resolve('10.0.0.7') : Promise.reject(new Error('ENOTFOUND'))
  equal(await advertisedHost('10.0.0.9', '10.0.0.8', log, resolve), undefined)
  equal(await advertisedHost('broker.example', '10.0.0.8', log, resolve), '10.0.0.7')
  deepEqual(warnings, [])
  equal(await advertisedHost('other.example', '10.0.0.8', log, resolve), '10.0.0.8')
  equal(warnings.length, 1)
})
