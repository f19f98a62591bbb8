// Servers that know each other by name, with a DNS server of the test: slow answers, and a machine that vanishes and
// returns at another address. Each process has its own network and its own /etc/resolv.conf. This test needs root.

import { equal, match } from 'node:assert/strict'
import { readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, type TestContext, test } from 'node:test'
import { assertBound } from '@apogee/base/testing'
import { sendOnce } from '../../cluster/one-send.ts'
import { apogeeBin } from '../../harness/builds.ts'
import { RunningProcess, temporaryFolder } from '../../harness/processes.ts'
import { createTopic, waitForRoute } from '../../harness/raw-client.ts'
import { until } from '../../harness/until.ts'
import type { Zone } from './mock-resolver.ts'
import { type Place, runAt, SwitchedNetwork } from './switched-network.ts'

const SUBNET = 91
const LIMIT_MS = 60_000
const RECOVER_MS_MAX = 20_000
const dir = temporaryFolder('names')
const zoneFile = join(dir, 'zone.json')
const resolvConf = join(dir, 'resolv.conf')
let network: SwitchedNetwork
let resolver: RunningProcess

function setZone(delayMs: number, places: Readonly<Record<string, Place>>): void {
  const names = Object.entries(places).map(([name, { address }]) => [`${name}.test`, [address]])
  const zone: Zone = { delayMs, names: Object.fromEntries(names) }
  writeFileSync(`${zoneFile}.tmp`, JSON.stringify(zone))
  renameSync(`${zoneFile}.tmp`, zoneFile)
}

function launch(place: Place, name: string, args: readonly string[]): RunningProcess {
  const mount = ['unshare', '-m', 'sh', '-c', 'mount --bind "$0" /etc/resolv.conf && exec "$@"']
  const [command, ...words] = [...place.command, ...mount, resolvConf, process.execPath, ...args]
  return new RunningProcess({ name, command: command!, args: words, logFile: join(dir, name) })
}

function server(t: TestContext, place: Place, name: string, args: string[]): RunningProcess {
  const running = launch(place, `${name}.log`, [apogeeBin, ...args, '--log-format', 'json'])
  t.after(async () => {
    running.kill()
    await running.exited
  })
  return running
}

function broker(t: TestContext, place: Place, name: string, conf: object): RunningProcess {
  const keys = Object.entries({ grpcServerPort: -1, brokerIP1: `${name}.test`, ...conf })
  const probes = ['--http-port', '8082', '--http-host', place.address]
  const args = ['broker', '-n', 'ns.test:9876', '--store', join(dir, name), ...probes]
  return server(t, place, name, [...args, ...keys.flatMap((one) => ['--set', one.join('=')])])
}

async function isReady({ address }: Place): Promise<boolean> {
  return (await fetch(`http://${address}:8082/readyz`)).ok
}

before(async () => {
  network = await SwitchedNetwork.create('apogee-names', SUBNET, 4)
  const place = network.places[3]!
  writeFileSync(resolvConf, `nameserver ${place.address}\n`)
  const program = join(import.meta.dirname, 'mock-resolver.ts')
  resolver = launch(place, 'resolver.log', [program, place.address, zoneFile])
  await resolver.waitForLine(/listening/, LIMIT_MS)
})

after(async () => {
  resolver?.kill()
  await network?.dispose()
})

test('a Raft group of names elects and registers while DNS takes 1.5 s', async (t) => {
  const [n0, n1, n2, ns] = network.places as [Place, Place, Place, Place]
  setZone(1500, { n0, n1, n2, ns })
  server(t, ns, 'ns', ['namesrv', '--host', ns.address])
  const dLegerPeers = 'n0-n0.test:40911;n1-n1.test:40911;n2-n2.test:40911'
  for (const [i, place] of [n0, n1, n2].entries()) {
    broker(t, place, `n${i}`, { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: `n${i}` })
  }
  for (const place of [n0, n1, n2])
    await until(`${place.name} is ready`, LIMIT_MS, () => isReady(place))
  match(readFileSync(join(dir, 'n0.log'), 'utf8'), /dns_lookup_slow/)
})

test('a slave follows a master and a NameServer whose machine has vanished to their new address', async (t) => {
  const [old, slave, fresh] = network.places as [Place, Place, Place]
  const startAt = (place: Place): RunningProcess[] => {
    setZone(0, { ns: place, master: place, slave })
    const conf = { brokerRole: 'SYNC_MASTER', haAllowedPeers: 'slave.test' }
    const namesrv = server(t, place, 'ns', ['namesrv', '--host', place.address])
    return [namesrv, broker(t, place, 'master', conf)]
  }
  const first = startAt(old)
  broker(t, slave, 'slave', { brokerRole: 'SLAVE', brokerId: 1 })
  await until('the slave follows', LIMIT_MS, () => isReady(slave))
  await runAt(old, 'ip', 'link', 'set', 'eth0', 'down')
  for (const running of first) running.kill()
  await Promise.all(first.map(({ exited }) => exited))
  startAt(fresh)
  const master = `${fresh.address}:10911`
  const backMs = await until('the master has a slave in sync', LIMIT_MS, async () => {
    if (!(await isReady(fresh))) return false
    await createTopic(master, 'orders', 1)
    return (await sendOnce(master, 'orders')) === 0
  })
  t.diagnostic(`SEND_OK ${backMs} ms after the machine had vanished`)
  assertBound(backMs <= RECOVER_MS_MAX, `SEND_OK after ${backMs} ms`)
  await waitForRoute(`${fresh.address}:9876`, 'orders')
  equal(await isReady(slave), true)
})
