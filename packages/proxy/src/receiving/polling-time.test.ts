import { throws } from 'node:assert/strict'
import { test } from 'node:test'
import { proxyLimitDefaults } from '../options.ts'
import { pollingMs } from './polling-time.ts'

test('the error for a deadline just below the minimum names the settings to increase', () => {
  throws(() => pollingMs(2000, 4999.7, proxyLimitDefaults), {
    code: 'ILLEGAL_POLLING_TIME',
    message: /in 4999 ms, but the await duration plus the request timeout must exceed 5000 ms/,
  })
})
