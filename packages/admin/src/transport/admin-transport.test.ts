import { rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { ApogeeError } from '@apogee/base'
import { SimWorld } from '@apogee/env/sim'
import { ResponseCode } from '@apogee/protocol'
import { RemotingError } from '@apogee/remoting'
import { ScriptedServer } from '../testing/scripted-server.ts'

test('the last NameServer that is tried determines the error code', async () => {
  const env = new SimWorld(1).host('10.0.2.1').boot()
  const responseCodes: Record<string, number> = {
    'busy:1': ResponseCode.SYSTEM_BUSY,
    'stopping:1': ResponseCode.GO_AWAY,
    'refusing:1': ResponseCode.NO_PERMISSION,
  }
  for (const [addresses, expected] of [
    [['dead:1', 'busy:1'], 'ADMIN_BUSY'],
    [['busy:1', 'dead:1'], 'ADMIN_NAMESRV_UNREACHABLE'],
    [['stopping:1'], 'ADMIN_NAMESRV_UNREACHABLE'],
    [['busy:1', 'refusing:1', 'dead:1'], 'ADMIN_NO_PERMISSION'],
  ] as const) {
    const { admin } = new ScriptedServer(env, addresses, ({ address }) => {
      const code = responseCodes[address]
      if (code === undefined) throw new ApogeeError(RemotingError.CONNECT_FAILED, 'refused')
      return { code }
    })
    await rejects(admin.topics.names(), { code: expected })
  }
})
