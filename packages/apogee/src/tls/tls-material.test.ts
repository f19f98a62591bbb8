import { deepEqual, doesNotMatch, equal, match, ok, rejects, throws } from 'node:assert/strict'
import { once } from 'node:events'
import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { connect, rootCertificates, type TLSSocket } from 'node:tls'
import { inspect } from 'node:util'
import { silentLogger } from '@apogee/base'
import { runCount } from '@apogee/base/testing'
import { fc } from '@apogee/base/testing/fast-check'
import { RocketMQ } from '@apogee/client'
import { nodeEnv } from '@apogee/env/node'
import { startAdminHttp } from '../http/admin-http.ts'
import { testFolder } from '../testing/apogee-process.ts'
import { DAY_MS, encrypted, type IssueOptions, issue, newKey } from '../testing/certificates.ts'
import { ProcessTls } from './process-tls.ts'
import { tlsSettings } from './tls-settings.ts'

type Files = Partial<
  Record<
    'tlsCert' | 'tlsKey' | 'tlsCa' | 'tlsPeerCa' | 'tlsClientCert' | 'tlsClientKey' | 'tlsConfig',
    string | Buffer
  >
>

const root = issue('root', { isCa: true, toDays: 900 })
const issuing = issue('issuing', { isCa: true, issuer: root, toDays: 800 })
const stranger = issue('stranger', { isCa: true })
const mutual = { tlsCa: root.cert, tlsPeerCa: root.cert }

function chain(options: IssueOptions = {}, rest = issuing.cert, name = 'leaf') {
  const { cert, key } = issue(name, { issuer: issuing, ...options })
  return { tlsCert: cert + rest, tlsKey: key }
}

async function load(t: TestContext, files: Files) {
  const folder = testFolder(t)
  const write = (some: Files): void => {
    for (const [name, text] of Object.entries(some)) writeFileSync(join(folder, name), text)
  }
  write(files)
  const lines: string[] = []
  const record = (fields: unknown): void => void lines.push(inspect(fields))
  const log = { ...silentLogger, info: record, warn: record, error: record }
  const flags = Object.fromEntries(Object.keys(files).map((name) => [name, join(folder, name)]))
  const tls = await ProcessTls.load(tlsSettings(flags).tls, nodeEnv(), log)
  /** Resolves to the log since the last call. */
  const renew = async (some: Files): Promise<string> => {
    write(some)
    await tls.reload()
    return lines.splice(0).join()
  }
  return { folder, renew, tls }
}

const UNUSABLE: [string, Files, RegExp][] = [
  ['a truncated second certificate', chain({}, issuing.cert.slice(0, 200)), /truncated/],
  ['a missing line break', chain({}, issuing.cert.trim() + root.cert), /line break/],
  ['a missing line', chain({}, issuing.cert.replace(/\n.*/, '')), /certificate 2 .* malformed/],
  ['a weak RSA key', chain({ key: newKey(1024) }), /handshake/],
  ['the key of another certificate', { tlsKey: root.key }, /does not match the certificate/],
  ['a file without a key', { tlsKey: 'no key' }, /no valid PEM private key/],
  ['a truncated trust file', { tlsCa: root.cert + stranger.cert.slice(0, 3) }, /truncated/],
  ['a key as the trust file', { tlsPeerCa: root.key }, /no PEM certificate/],
  ['a key without its password', { tlsKey: encrypted(root.key, 'swordfish') }, /keyPassword/],
  ['PKCS#12', { tlsKey: Buffer.from('308203fa020103', 'hex') }, /openssl pkcs12/],
]
for (const [title, files, reason] of UNUSABLE) {
  test(`${title} is rejected at the start and at a reload`, async (t) => {
    const good = { ...chain(), ...mutual }
    await rejects(load(t, { ...good, ...files }), { code: 'TLS_IDENTITY_INVALID', message: reason })
    const { renew, tls } = await load(t, good)
    const first = tls.ports.tls!()
    match(await renew(files), reason)
    equal(await renew(good), '')
    equal(tls.ports.tls!(), first)
  })
}

const expiredIssuing = issue('issuing', { isCa: true, issuer: root, key: issuing.key, toDays: -1 })
const WORSE: [string, Files, Files, RegExp][] = [
  ['an expired certificate', {}, chain({ toDays: -1 }), /CN=leaf .* valid only/],
  ['a certificate that is not yet valid', {}, chain({ fromDays: 1 }), /valid only/],
  ['an expired intermediate', {}, chain({}, expiredIssuing.cert), /CN=issuing .* valid only/],
  ['a chain without its intermediate', {}, chain({}, ''), /incomplete chain/],
  ['a chain with the wrong intermediate', {}, chain({}, stranger.cert), /incomplete chain/],
  ['an expired trust file', { tlsCa: root.cert }, { tlsCa: expiredIssuing.cert }, /valid only/],
  ['a certificate without clientAuth', mutual, chain({ isServerOnly: true }), /PURPOSE/],
  [
    'a trust file without the CA of the servers',
    mutual,
    { tlsPeerCa: stranger.cert },
    /would reject/,
  ],
]
for (const [title, trust, files, reason] of WORSE) {
  test(`${title} does not replace working files, but does not prevent a start`, async (t) => {
    const good = { ...chain(), ...trust }
    const { renew, tls } = await load(t, good)
    const first = tls.ports.tls!()
    match(await renew(files), reason)
    equal(tls.ports.tls!(), first)
    const log = await (await load(t, { ...good, ...files })).renew(good)
    match(log, /tls_identity_reloaded/)
    equal(log.includes('tls_certificate_not_valid'), reason.source.includes('valid only'))
  })
}

test('missing and oversized files are rejected', async (t) => {
  const huge = { tlsCert: 'x'.repeat(2 << 20) }
  await rejects(load(t, { ...chain(), ...huge }), { code: 'TLS_FILE_UNREADABLE' })
  const { folder, renew } = await load(t, chain())
  match(await renew(huge), /tls_identity_reload_failed/)
  rmSync(join(folder, 'tlsCert'))
  match(await renew({}), /tls_identity_reload_failed.*TLS_FILE_UNREADABLE/s)
})

test('the CA can be changed in three reloads', async (t) => {
  const { renew } = await load(t, { ...chain(), ...mutual })
  const trusting = (ca: string): Files => ({ tlsCa: ca, tlsPeerCa: ca })
  for (const step of [
    trusting(root.cert + stranger.cert),
    chain({ issuer: stranger }, ''),
    trusting(stranger.cert),
  ]) {
    match(await renew(step), /tls_identity_reloaded/)
  }
})

test('one file may contain key and chain, with other text, CRLF and a byte order mark', async (t) => {
  const { tlsCert, tlsKey } = chain()
  const all = `\uFEFF${tlsKey}Bag Attributes\n${tlsCert}---\n`.replaceAll('\n', '\r\n')
  await load(t, {
    tlsCert: all,
    tlsKey: all,
    tlsCa: Buffer.from(`# caf\xe9\n${root.cert}`, 'latin1'),
  })
})

test('server and client keys have their own passwords, which are never logged', async (t) => {
  // rc4-key.pem is PBE-SHA1-RC4-128, and converted-key.pem is the output of the command in the error.
  const file = (name: string): Buffer =>
    readFileSync(new URL(`./testdata/${name}.pem`, import.meta.url))
  const { renew } = await load(t, {
    tlsCert: file('cert'),
    tlsKey: file('converted-key'),
    tlsClientCert: root.cert,
    tlsClientKey: encrypted(root.key, 'sailfish', 'sec1'),
    tlsConfig: 'tls.server.keyPassword=swordfish\ntls.client.keyPassword=sailfish',
  })
  const wrong = await renew({ tlsClientKey: encrypted(root.key, 'other') })
  match(wrong, /tls_client_reload_failed.*password is wrong/s)
  const obsolete = await renew({ tlsKey: file('rc4-key') })
  match(obsolete, /tls_identity_reload_failed.*openssl pkcs8 -topk8/s)
  doesNotMatch(wrong + obsolete, /swordfish|sailfish/)
})

test('the client rejects TLS options that cannot take effect', async () => {
  const client = (tls: object): RocketMQ => new RocketMQ({ nameservers: '127.0.0.1:1', tls })
  const pair = { cert: root.cert, key: encrypted(root.key, 'swordfish') }
  for (const tls of [
    pair,
    { cert: root.cert },
    { ca: '' },
    { crl: 'x' },
    { caFile: 'ca.pem' },
    { minVersion: '1.3' },
  ]) {
    throws(() => client(tls), { code: 'RMQ_INVALID_ARGUMENT', message: /tls/ })
  }
  await client({
    ...pair,
    passphrase: 'swordfish',
    secureProtocol: 'TLSv1_2_method',
    checkServerIdentity: () => undefined,
    keepAlive: true,
    ca: new TextEncoder().encode(root.cert),
  }).close()
})

test('expiry covers chains and trust files, but no unused old or public root', async (t) => {
  const days = async (files: Files): Promise<Record<string, number>> => {
    const { tls } = await load(t, { ...chain(), ...files })
    return Object.fromEntries(
      [...tls.expiriesMs()].map(([use, atMs]) => [use, Math.round((atMs - Date.now()) / DAY_MS)]),
    )
  }
  const soon = issue('soon', { isCa: true, toDays: 3 })
  const old = issue('old', { isCa: true, toDays: -3 })
  const oldRoot = issue('root', { isCa: true, key: root.key, toDays: -2 })
  const bundle = [...rootCertificates, old.cert, oldRoot.cert, root.cert].join('\n')
  deepEqual(await days(chain({ issuer: soon }, soon.cert)), { server: 3 })
  deepEqual(await days({ tlsCa: bundle + soon.cert, tlsPeerCa: bundle }), {
    server: 365,
    client: 365,
    ca: 3,
    peer_ca: 900,
  })
  deepEqual(await days({ tlsCa: oldRoot.cert + stranger.cert }), { server: 365, ca: -2 })
})

test('no reload of truncated or mismatched files interrupts traffic', async (t) => {
  const sets = ['0', '1', '2'].map((name) => ({ ...chain({}, issuing.cert, name), ...mutual }))
  const { renew, tls } = await load(t, sets[0]!)
  const { clientTls, env, tls: identity = () => null } = tls.ports
  const address = { host: '127.0.0.1', port: 0 }
  const http = await startAdminHttp(
    address,
    { notReady: () => null, metrics: async () => [], access: () => null },
    true,
  )
  t.after(() => http.stop())
  await http.offerTls(identity)
  const port = await new Promise<number>((resolve) => {
    const listener = env.net.listen(
      { ...address, purpose: 'replication' },
      (socket) => {
        socket.events = { data: (bytes) => void socket.write(bytes), drained() {}, closed() {} }
      },
      (_error, bound) => resolve(bound),
    )
    t.after(() => listener.close())
  })
  const open = (to: number): TLSSocket =>
    connect({ ...(clientTls as object), ...address, port: to })
  const exchange = async (socket: TLSSocket): Promise<void> => {
    socket.write('GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n')
    await once(socket, 'data', { signal: AbortSignal.timeout(30_000) })
  }
  const served = async (to: number): Promise<number> => {
    const socket = open(to)
    try {
      await exchange(socket)
      return Number(socket.getPeerCertificate().subject.CN)
    } finally {
      socket.destroy()
    }
  }
  const lasting = open(port)
  t.after(() => lasting.destroy())
  const names = fc.constantFrom('tlsCert', 'tlsKey', 'tlsCa', 'tlsPeerCa')
  const faults = fc.constantFrom('none', 'bytes', 'block', 'mismatch')
  let inUse = 0
  const property = fc.asyncProperty(
    fc.nat(2),
    names,
    faults,
    fc.nat(989),
    async (index, name, fault, permille) => {
      const files = { ...sets[index]! }
      const text = files[name]
      if (fault === 'bytes') files[name] = text.slice(0, (text.length * permille) / 1000)
      if (fault === 'block') files[name] = text.slice(0, text.lastIndexOf('-----BEGIN'))
      if (fault === 'mismatch') files[name] = name === 'tlsKey' ? stranger.key : stranger.cert
      const [log] = await Promise.all([
        renew(files),
        served(port),
        served(http.port),
        exchange(lasting),
      ])
      if (fault === 'none') inUse = index
      else ok(log.includes('reload_failed'))
      deepEqual(await Promise.all([served(port), served(http.port)]), [inUse, inUse])
    },
  )
  await fc.assert(property, { numRuns: runCount({ quick: 30, long: 600 }) })
})
