import { deepEqual, equal, throws } from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'
import { testFolder } from '../../testing/apogee-process.ts'
import { selfSignedIdentity } from '../../tls/self-signed.ts'
import { readNameservers, resolveConnection } from './connection.ts'
import type { Contexts } from './context-file.ts'

const FILE: Contexts = {
  current: 'dev',
  contexts: {
    dev: { nameservers: ['dev:9876'], accessKey: 'dev-key', secretKey: 'dev-secret' },
    prod: {
      nameservers: ['ns1:9876', 'ns2:9876'],
      accessKey: 'app',
      secretKey: 's',
      securityToken: 't',
      namespace: 'n',
    },
  },
}
const load = (): Contexts => FILE
const none = (): Contexts => ({ current: null, contexts: {} })

test('flag, then environment, then context, then the default', () => {
  const environment = { NAMESRV_ADDR: 'env:1' }
  const flag = resolveConnection({ namesrvAddr: 'flag:2' }, environment, load)
  deepEqual([flag.nameservers, flag.source], [['flag:2'], 'flag'])
  const env = resolveConnection({}, environment, load)
  deepEqual([env.nameservers, env.source], [['env:1'], 'environment'])
  const context = resolveConnection({}, {}, load)
  deepEqual(
    [context.nameservers, context.source, context.context],
    [['dev:9876'], 'context', 'dev'],
  )
  const fallback = resolveConnection({}, {}, none)
  deepEqual([fallback.nameservers, fallback.source], [['127.0.0.1:9876'], 'default'])
})

test('--context wins over the environment, APOGEE_CONTEXT over the one in use', () => {
  deepEqual(resolveConnection({ context: 'prod' }, { NAMESRV_ADDR: 'env:1' }, load).nameservers, [
    'ns1:9876',
    'ns2:9876',
  ])
  equal(resolveConnection({}, { APOGEE_CONTEXT: 'prod' }, load).context, 'prod')
})

test('keys of a context that nobody named go to no other NameServers', () => {
  equal(resolveConnection({ namesrvAddr: 'other:1' }, {}, load).credentials, null)
  equal(resolveConnection({}, { NAMESRV_ADDR: 'other:1' }, load).credentials, null)
  deepEqual(resolveConnection({ context: 'prod', namesrvAddr: 'other:1' }, {}, load).credentials, {
    accessKey: 'app',
    secretKey: 's',
    securityToken: 't',
  })
})

test('the context in use signs when -n or NAMESRV_ADDR names its own NameServers, unless it needs TLS', () => {
  equal(resolveConnection({ namesrvAddr: 'dev' }, {}, load).credentials?.accessKey, 'dev-key')
  equal(resolveConnection({}, { NAMESRV_ADDR: 'dev;other' }, load).credentials, null)
  const withTls = { current: 'dev', contexts: { dev: { ...FILE.contexts['dev']!, tls: {} } } }
  equal(resolveConnection({ namesrvAddr: 'dev' }, {}, () => withTls).credentials, null)
})

test('-n uses the credentials of the only context with those NameServers, so commands for another site can be pasted', () => {
  const other = { nameservers: ['site-b:9876'], accessKey: 'b-key', secretKey: 'b-secret' }
  const keyWith = (more: object): string | undefined => {
    const file = { current: 'dev', contexts: { ...FILE.contexts, ...more } }
    return resolveConnection({ namesrvAddr: 'site-b:9876' }, {}, () => file).credentials?.accessKey
  }
  deepEqual([keyWith({ other }), keyWith({ other, second: other })], ['b-key', undefined])
})

test('keys of the environment win, and come in pairs', () => {
  const keys = { APOGEE_ACCESS_KEY: 'a', APOGEE_SECRET_KEY: 'b' }
  deepEqual(resolveConnection({}, keys, load).credentials, { accessKey: 'a', secretKey: 'b' })
  throws(() => resolveConnection({}, { APOGEE_ACCESS_KEY: 'a' }, load), {
    code: 'CONNECTION_INVALID',
  })
})

test('a context that there is not is refused, and the one that was meant is named', () => {
  throws(() => resolveConnection({ context: 'prd' }, {}, load), {
    code: 'CONTEXT_NOT_FOUND',
    hint: 'did you mean prod?',
    exitCode: 3,
  })
  throws(() => resolveConnection({ context: 'constructor' }, {}, load), {
    code: 'CONTEXT_NOT_FOUND',
  })
})

test('addresses may lack the port, be several, or be IPv6', () => {
  deepEqual(readNameservers('a;b:1, c:2 ;[::1]:3;a:9876'), ['a:9876', 'b:1', 'c:2', '[::1]:3'])
  for (const text of ['', ';', 'a:0', 'a:65536', 'http://a:1', 'a:b', '::1']) {
    throws(() => readNameservers(text), { code: 'CONNECTION_INVALID' }, text)
  }
})

test('--tls-ca turns TLS on without a context, and a certificate needs its key', (t) => {
  const file = `${testFolder(t)}/cert.pem`
  writeFileSync(file, selfSignedIdentity().cert)
  throws(() => resolveConnection({ tlsCa: import.meta.filename }, {}, none), /no PEM certificate/)
  equal(resolveConnection({ tlsCa: file }, {}, none).tls?.rejectUnauthorized, true)
  throws(() => resolveConnection({ tlsCert: file }, {}, none), /must be used together/)
  throws(
    () => resolveConnection({ tlsCert: file, tlsKey: file }, {}, none),
    /not a matching certificate and/,
  )
})
