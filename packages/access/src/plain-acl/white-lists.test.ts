import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import { Action, needs } from '@apogee/remoting'
import { CALLER_FIELDS } from '../signed-frame.ts'
import { type Fields, signed } from '../testing/frames.ts'
import { Guarded, signedBy } from '../testing/guarded.ts'
import { convertPlainAcl } from './plain-acl.ts'

const SEND = [needs.topic(Action.Pub, 'topic')]
const ORDERS: Fields = [['topic', 'orders']]
const GLOBAL = '10.1.0.7'
const OWN = '10.2.0.7'

function server(usesWhiteLists: boolean): Guarded {
  const accounts = [
    { accessKey: 'shop-app', secretKey: 'swordfish', whiteRemoteAddress: '10.2.*.*' },
  ]
  const content = { globalWhiteRemoteAddresses: ['10.1.0.1-9'], accounts }
  const file = { path: 'plain_acl.yml', content, lineOf: () => 1 }
  const { users, whiteLists } = convertPlainAcl([file], { clusterName: 'main', usesWhiteLists })
  const guarded = new Guarded()
  Object.assign(guarded.control, { fileUsers: users, whiteLists })
  return guarded
}

test('the white lists count only when they are turned on, and an account has its own', () => {
  const admitted = (guarded: Guarded, fields: Fields): string[] =>
    [GLOBAL, OWN, '10.3.0.7'].filter((host) => guarded.refusal(SEND, fields, { host }) === null)
  const wronglySigned = signed('shop-app', 'guess', ORDERS)
  deepEqual(admitted(server(true), ORDERS), [GLOBAL])
  deepEqual(admitted(server(true), wronglySigned), [GLOBAL, OWN])
  deepEqual(admitted(server(true), signed('shop-app', 'swordfish', ORDERS)), [GLOBAL, OWN])
  deepEqual(admitted(server(false), wronglySigned), [])
})

test('a listed address opens neither the users, nor anything for the clients of a proxy', () => {
  const guarded = server(true)
  match(guarded.refusal('user', [], { host: GLOBAL, alwaysEnforced: true }) ?? '', /not signed/)
  const named: Fields = [
    ...ORDERS,
    [CALLER_FIELDS.user, 'shop-app'],
    [CALLER_FIELDS.host, '10.3.0.7'],
  ]
  const refusal = guarded.refusal(SEND, signedBy('server', named), { host: GLOBAL })
  equal(refusal?.startsWith('User:shop-app has no permission'), true)
})
