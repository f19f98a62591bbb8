import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { Malformed } from '@apogee/base'
import { Action, needs } from '@apogee/remoting'
import { parseAddressPatterns } from './plain-acl/address-pattern.ts'
import { REFUSAL_KINDS_MAX } from './refusals.ts'
import { CALLER_FIELDS } from './signed-frame.ts'
import { type Fields, signed } from './testing/frames.ts'
import { Guarded, ruleOf, signedBy } from './testing/guarded.ts'

const SEND = [needs.topic(Action.Pub, 'topic', 'b')]
const ORDERS: Fields = [['topic', 'orders']]
const WAGES: Fields = [['topic', 'wages']]
const NO_RIGHT = /^User:shop has no permission to access Topic:wages from /

function shop(...setup: ConstructorParameters<typeof Guarded>): Guarded {
  return new Guarded(...setup).add('shop', 'Allow Pub Topic:orders')
}

function naming(user: string, host: string, fields: Fields): Fields {
  return [...fields, [CALLER_FIELDS.user, user], [CALLER_FIELDS.host, host]]
}

test('each kind of declaration admits its callers and no others', () => {
  const server = shop()
  const callers = [WAGES, signedBy('shop', WAGES), signedBy('admin', WAGES)]
  const admitted = (access: Parameters<Guarded['refusal']>[0]): boolean[] =>
    callers.map((fields) => server.refusal(access, fields) === null)
  deepEqual(admitted('anybody'), [true, true, true])
  deepEqual(admitted('user'), [false, true, true])
  deepEqual(admitted([]), [false, true, true])
  deepEqual(admitted('super'), [false, false, true])
  deepEqual(admitted(SEND), [false, false, true])
  deepEqual(admitted(undefined), [false, false, false])
})

test('a refusal names user, resource, address, action and rule', () => {
  const server = shop().add('shop', 'Deny Pub Topic:wa*')
  const text = server.refusal(SEND, signedBy('shop', WAGES)) ?? ''
  match(text, NO_RIGHT)
  for (const part of ['10.0.0.7', 'Deny Pub on Topic:wa*', 'needs Pub']) ok(text.includes(part))
})

test('a stranger gets one answer for an unknown, a known and a disabled user, and its text is not logged', () => {
  const server = shop().add('former')
  server.control.table.update('former', { isEnabled: false })
  const texts = ['mistyped-secret', 'shop', 'former', 'admin', 'server'].flatMap((user) =>
    ['', 'guess'].map((password) => server.refusal(SEND, signed(user, password, ORDERS))),
  )
  equal(new Set(texts).size, 1)
  match(texts[0] ?? '', /^check signature failed/)
  ok(!JSON.stringify([server.warnings, server.control.refusals.list()]).includes('mistyped'))
  equal(server.refusal(SEND, signedBy('former', ORDERS)), 'User:former is disabled.')
})

test('every field that can name the resource is checked, in every form', () => {
  const server = shop().add('shop', 'Allow Pub Topic:zürich')
  const twice: Fields[] = [
    [...ORDERS, ...WAGES],
    [...WAGES, ...ORDERS],
    [...ORDERS, ['b', 'wages']],
    [['b', 'orders'], ...WAGES],
  ]
  for (const fields of twice) match(server.refusal(SEND, signedBy('shop', fields)) ?? '', NO_RIGHT)
  for (const form of ['json', 'ascii', 'binary'] as const) {
    equal(server.refusal(SEND, { form, fields: signedBy('shop', [['b', 'zürich']]) }), null)
  }
})

test('an absent name needs the right to all topics, unless it is optional', () => {
  const server = shop().add('all', 'Allow Pub Topic:*')
  const optional = [needs.optionalTopic(Action.Pub, 'topic')]
  for (const fields of [[], [['topic', '']]] satisfies Fields[]) {
    match(server.refusal(SEND, signedBy('shop', fields)) ?? '', /access Topic:\* /)
    equal(server.refusal(SEND, signedBy('all', fields)), null)
    equal(server.refusal(optional, signedBy('shop', fields)), null)
  }
  match(server.refusal(optional, signedBy('shop', WAGES)) ?? '', NO_RIGHT)
})

test('every right of a body is needed, and a body that cannot be decoded is refused', () => {
  const server = shop()
  const kind = { type: 'Topic', actions: Action.Pub } as const
  const inBody = needs.decoded([kind], (body) => {
    if (body.length === 0) return new Malformed('BODY_EMPTY', 'a body is required')
    const names = body.toString().split(',')
    return names.map((name) => ({ ...kind, name }))
  })
  const refusal = (text: string): string | null => {
    const body = Buffer.from(text)
    return server.refusal([inBody], { body, fields: signedBy('shop', [], body) })
  }
  equal(refusal('orders,orders'), null)
  match(refusal('orders,wages') ?? '', NO_RIGHT)
  match(refusal('') ?? '', /BODY_EMPTY/)
})

test('the right to the cluster is needed for each cluster of the server', () => {
  const server = new Guarded({}, { clusterNames: () => ['east', 'west'] })
  server.add('east', 'Allow Get Cluster:east').add('both', 'Allow Get Cluster:*')
  const access = [needs.cluster(Action.Get)]
  match(server.refusal(access, signedBy('east')) ?? '', /Cluster:west/)
  equal(server.refusal(access, signedBy('both')), null)
})

test('each request stands alone: changes count at once, and nothing remains of the last caller', () => {
  const server = shop()
  const { control, guard } = server
  equal(server.refusal(SEND, signedBy('admin', WAGES)), null)
  equal(guard.lastCaller().isSuper, true)
  match(server.refusal(SEND, WAGES) ?? '', /^username cannot be null/)
  match(server.refusal(SEND, [...WAGES, ['AccessKey', 'admin']]) ?? '', /^check signature/)
  equal(server.refusal('anybody', WAGES), null)
  deepEqual([guard.lastCaller().user, guard.lastCaller().isSuper], [null, false])
  match(server.refusal(SEND, signedBy('shop', WAGES)) ?? '', NO_RIGHT)
  control.table.putRules('shop', [ruleOf('Allow Pub Topic:wages')])
  equal(server.refusal(SEND, signedBy('shop', WAGES)), null)
  control.table.removeRules('shop', [ruleOf('Allow Pub Topic:wages')])
  match(server.refusal(SEND, signedBy('shop', WAGES)) ?? '', NO_RIGHT)
  control.table.delete('shop')
  match(server.refusal(SEND, signedBy('shop', ORDERS)) ?? '', /^check signature/)
})

test('both passwords are valid during a rotation, and only the new one after it', () => {
  const server = shop()
  const valid = (): string[] =>
    ['old', 'new', ''].filter((it) => server.refusal(SEND, signed('shop', it, ORDERS)) === null)
  server.control.table.update('shop', { passwords: ['new', 'old'] })
  deepEqual(valid(), ['old', 'new'])
  server.control.table.update('shop', { passwords: ['new'] })
  deepEqual(valid(), ['new'])
})

test('no change of the table locks the servers out', () => {
  const server = shop()
  const { table } = server.control
  table.update('server', { isEnabled: false, isSuper: false, passwords: ['other'] })
  equal(server.refusal('super', signedBy('server')), null)
  table.delete('server')
  equal(server.refusal('super', signedBy('server')), null)
})

test('a server may name its caller, whose rights and address then count', () => {
  const server = shop().add('shop', 'Allow Pub Topic:local 10.9.0.0/16')
  const refusal = (user: string, host: string, topic: string): string | null =>
    server.refusal(SEND, signedBy('server', naming(user, host, [['topic', topic]])))
  equal(refusal('shop', '10.9.0.1', 'local'), null)
  const { host, isSuper, user } = server.guard.lastCaller()
  deepEqual({ host, isSuper, user }, { host: '10.9.0.1', isSuper: false, user: 'shop' })
  match(refusal('shop', '10.8.0.1', 'local') ?? '', /from 10\.8\.0\.1/)
  match(refusal('shop', '10.9.0.1', 'wages') ?? '', NO_RIGHT)
  ok(refusal('unknown', '10.9.0.1', 'orders') !== null)
  ok(server.refusal('super', signedBy('server', naming('shop', '10.9.0.1', []))) !== null)
})

test('a normal user cannot name another user or another address', () => {
  const server = shop().add('shop', 'Allow Pub Topic:wages 10.9.0.0/16')
  const fields = signedBy('shop', naming('admin', '10.9.0.1', WAGES))
  match(server.refusal(SEND, fields) ?? '', /^User:shop .* from 10\.0\.0\.7/)
  equal(server.refusal('user', fields), null)
  const { host, user } = server.guard.lastCaller()
  deepEqual({ host, user }, { host: '10.0.0.7', user: 'shop' })
})

test('a dry run counts and serves, except where the handler is always enforced', () => {
  const server = shop({ accessControlDryRun: true })
  const callers = [WAGES, signed('shop', 'guess', WAGES), signedBy('shop', WAGES)]
  for (const fields of callers) {
    equal(server.refusal(SEND, fields), null)
    equal(server.guard.lastCaller().may('Topic', 'wages', Action.Pub), true)
    equal(server.guard.lastCaller().isSuper, false)
  }
  const reasons = server.control.refusals.list().map(({ reason }) => reason)
  deepEqual(reasons, ['no_rule', 'bad_signature', 'unsigned'])
  for (const fields of callers) ok(server.refusal(SEND, fields, { alwaysEnforced: true }) !== null)
  server.values.accessControlDryRun = false
  for (const fields of callers) ok(server.refusal(SEND, fields) !== null)
})

test('a wrong signature in the name of a Super user gives no Super caller in a dry run', () => {
  const server = shop({ accessControlDryRun: true })
  equal(server.refusal('user', signed('admin', 'guess', [])), null)
  const { isSuper, user } = server.guard.lastCaller()
  deepEqual({ isSuper, user }, { isSuper: false, user: null })
})

test('a whitelist skips its own step for its own codes, except where the handler is always enforced', () => {
  const server = shop({ authenticationWhitelist: '10, 310', authorizationWhitelist: '320' })
  const served = (fields: Fields, alwaysEnforced: boolean): number[] =>
    [1, 10, 310, 320].filter((code) => !server.refusal(SEND, { code, fields }, { alwaysEnforced }))
  deepEqual(served(WAGES, false), [10, 310])
  deepEqual(served(signedBy('shop', WAGES), false), [10, 310, 320])
  deepEqual(served(WAGES, true), [])
  deepEqual(served(signedBy('shop', WAGES), true), [])
})

test('the white lists of ACL 1.0 do not apply to the clients of a proxy', () => {
  const server = shop()
  const listed = parseAddressPatterns('10.0.0.7')!
  const proxied = signedBy('server', naming('shop', '10.0.0.7', WAGES))
  for (const whiteLists of [
    { global: listed, byAccount: new Map() },
    { global: [], byAccount: new Map([['shop', listed]]) },
  ]) {
    server.control.whiteLists = whiteLists
    equal(server.refusal(SEND, signedBy('shop', WAGES)), null)
    match(server.refusal(SEND, proxied) ?? '', NO_RIGHT)
    equal(server.guard.lastCaller().may('Topic', 'wages', Action.Pub), false)
  }
})

test('without authorization every user has every right, but is no Super user', () => {
  const server = shop({ authorizationEnabled: false })
  equal(server.refusal(SEND, signedBy('shop', WAGES)), null)
  ok(server.refusal(SEND, WAGES) !== null)
  ok(server.refusal('super', signedBy('shop')) !== null)
})

test('many refusals make one log line a second and a bounded table, and all are counted', () => {
  const server = shop()
  const count = REFUSAL_KINDS_MAX + 100
  for (let i = 0; i < count; i++) {
    server.refusal(SEND, [], { host: `10.1.${i >> 8}.${i & 255}` })
  }
  const { refusals } = server.control
  equal(server.warnings.length, 1)
  equal(refusals.list().length, REFUSAL_KINDS_MAX)
  equal(refusals.totals.get('unsigned'), count)
  server.clock.advance(1000)
  const text = server.refusal(SEND, signedBy('shop', [['topic', 'x'.repeat(100_000)]])) ?? ''
  equal(server.warnings.length, 2)
  ok(JSON.stringify([text, server.warnings, refusals.list()[0]]).length < 2000)
})

test("a server's signature is valid for its own request code only, however its content is divided", () => {
  const server = shop()
  const fields = server.control.signer!.of(106).sign(null, null)
  equal(server.refusal('super', { code: 106, fields: [...fields] }), null)
  const signature = ['Signature', fields.get('Signature')!] as const
  const content = fields.get('AccessKeyFor')!
  for (let cut = 0; cut <= content.length; cut++) {
    const moved: Fields = [['AccessKey', 'server'], ['other', content.slice(0, cut)], signature]
    const request = { fields: moved, body: Buffer.from(content.slice(cut)) }
    equal(server.refusal('super', { ...request, code: 106 }), null)
    for (const code of [3005, 10, 1060]) {
      match(server.refusal('super', { ...request, code }) ?? '', /^check signature failed/)
    }
  }
  // Old Java clients leave this field out of their signatures.
  const padded: Fields = [
    ['AccessKey', 'server'],
    ['_UNIQUE_KEY_QUERY', 'true'],
    ['other', content],
    signature,
  ]
  equal(server.refusal('super', { code: 106, version: 399, fields: padded }), null)
  match(
    server.refusal('super', { code: 12, version: 399, fields: padded }) ?? '',
    /^check signature failed/,
  )
})
