// Tests the TLS options of `apogee cluster start`.
import { deepEqual, equal, match, rejects } from 'node:assert/strict'
import { X509Certificate } from 'node:crypto'
import { existsSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { connect } from 'node:tls'
import { RocketMQ } from 'apogee'
import { issue, RawClient, testFolder } from 'apogee/testing'
import { until } from '../harness/until.ts'
import { basePort } from './base-port.ts'
import {
  adminOf,
  bannerOf,
  clusterFolder,
  ownContexts,
  seen,
  WAIT_LIMIT_MS,
} from './cluster-folder.ts'

interface Pem {
  readonly ca: string
  readonly cert: string
  readonly key: string
}

/** Returns the options for mutual TLS. `renew` writes a new certificate to their files. */
function mutualTls(t: TestContext): { options: string[]; renew: () => Pem } {
  const folder = testFolder(t)
  const [ca, cert, key] = ['ca.pem', 'cert.pem', 'key.pem'].map((name) => join(folder, name))
  const issuer = issue('authority', { isCa: true })
  writeFileSync(ca!, issuer.cert)
  const renew = (): Pem => {
    const server = issue('server', { issuer })
    writeFileSync(cert!, server.cert)
    writeFileSync(key!, server.key)
    return { ca: issuer.cert, cert: server.cert, key: server.key }
  }
  const options = ['--tls-cert', cert!, '--tls-key', key!, '--tls-ca', ca!, '--tls-peer-ca', ca!]
  return { options: [...options, '--tls-mode', 'enforcing'], renew }
}

function fingerprintAt(address: string, tls: Pem): Promise<string> {
  return new Promise((resolve, reject) => {
    const socket = connect(
      { host: '127.0.0.1', port: Number(address.split(':')[1]), ...tls },
      () => {
        resolve(socket.getPeerCertificate().fingerprint256)
        socket.destroy()
      },
    )
    socket.on('error', reject)
  })
}

test('mutual TLS covers all nodes, the commands and the context, and survives a restart and a renewal', async (t) => {
  const cli = ownContexts(t)
  const { dir, run, status } = clusterFolder(t)
  const { options, renew } = mutualTls(t)
  const tls = renew()
  const shape = ['--mode', 'sync-replica', '--masters', '1', '--base-port', await basePort()]
  bannerOf(await run(...shape, ...options, '--secure', '--proxy-port', '0', '--detach'))
  match((await cli('send', 'orders', 'one')).out, /SEND_OK/)
  match(
    (await run('start', '--tls-mode', 'permissive')).text,
    /running with other TLS or log options/,
  )
  equal((await run('stop')).code, 0)

  const nameservers = String(bannerOf(await run('--detach'))['proxy'])
  const nodes = await status()
  deepEqual(seen(nodes).slice(1), [
    'broker-a SYNC_MASTER running write read',
    'broker-a-1 SLAVE running inSync=true',
    'proxy PROXY running',
  ])
  await using plain = new RawClient()
  for (const { address } of nodes) await rejects(plain.route(address, 'orders'), address)
  await using mq = new RocketMQ({ nameservers, tls, credentials: adminOf(dir) })
  const producer = await mq.producer({ group: 'shop' })
  equal((await producer.send({ topic: 'orders', body: 'two' })).status, 'SEND_OK')

  const renewed = new X509Certificate(renew().cert).fingerprint256
  for (const { address, pid } of nodes) {
    // This only shortens the wait for the periodic reload.
    process.kill(pid!, 'SIGHUP')
    const isRenewed = async (): Promise<boolean> => (await fingerprintAt(address, tls)) === renewed
    await until(`${address} has the new certificate`, WAIT_LIMIT_MS, isRenewed)
  }
  match((await cli('send', 'orders', 'three')).out, /SEND_OK/)
})

test('TLS can be added to a stopped cluster, and its context follows', async (t) => {
  const cli = ownContexts(t)
  const { run } = clusterFolder(t)
  const { options, renew } = mutualTls(t)
  renew()
  bannerOf(await run('--mode', 'single', '--base-port', await basePort(), '--secure', '--detach'))
  equal((await run('stop')).code, 0)
  bannerOf(await run(...options, '--detach'))
  match((await cli('send', 'orders', 'one')).out, /SEND_OK/)
})

test('TLS options that cannot work are rejected before the directory is written', async (t) => {
  const { dir, run } = clusterFolder(t)
  const { options, renew } = mutualTls(t)
  const start = async (...words: string[]): Promise<string> =>
    (await run('--mode', 'single', ...words, '--detach')).text
  match(await start(...options), /\[TLS_FILE_UNREADABLE\]/)
  renew()
  match(await start(...options.slice(0, 2)), /the matching private key is not set/)
  match(await start(...options, '--set', 'brokerIP1=127.0.0.2'), /does not list 127\.0\.0\.2,/)
  equal(existsSync(dir), false)
})
