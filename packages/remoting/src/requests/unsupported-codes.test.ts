import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { RequestCode } from '@apogee/protocol'
import { recordingLogger } from '../testing/test-support.ts'
import { UNKNOWN_CODES_MAX, UnsupportedCodes } from './unsupported-codes.ts'

test('codes without a name are logged up to a bound, and do not displace those with a name', () => {
  const log = recordingLogger()
  const codes = new UnsupportedCodes(log)
  for (let code = -1; code >= -1_000; code--) codes.report(code, '10.0.0.2:1')
  equal(log.events.length, UNKNOWN_CODES_MAX)
  codes.report(RequestCode.POP_MESSAGE, '10.0.0.3:1')
  codes.report(RequestCode.POP_MESSAGE, '10.0.0.4:1')
  deepEqual(
    log.events.slice(UNKNOWN_CODES_MAX - 1).map(({ code, peer, request }) => [code, request, peer]),
    [
      [-UNKNOWN_CODES_MAX, null, '10.0.0.2:1'],
      [200_050, 'POP_MESSAGE', '10.0.0.3:1'],
    ],
  )
})
