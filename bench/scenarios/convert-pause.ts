// Measures the downtime of a DLedger group that was converted ahead: from the stop to the first acknowledged send.
import { spawnSync } from 'node:child_process'
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { startApogeeNamesrv } from '../../e2e/harness/apogee.ts'
import { BrokerNode } from '../../e2e/harness/broker-node.ts'
import { apogeeBin } from '../../e2e/harness/builds.ts'
import { freePorts, mustRun } from '../../e2e/harness/processes.ts'
import { RawClient } from '../../e2e/harness/raw-client.ts'
import { writeConf } from '../../e2e/harness/target.ts'
import { until } from '../../e2e/harness/until.ts'

const IDS = ['n0', 'n1', 'n2']
/** The messages that arrive between the last run ahead and the stop. */
const LATE_ENTRIES = 10_000
const TIMEOUT_MS = 30 * 60_000
const SEND_MESSAGE_V2 = 310

/** All members read the log of n0 in `old`, which has `entries` entries. */
export async function measurePause(
  folder: string,
  old: string,
  entries: number,
): Promise<Record<string, number>> {
  const port = await freePorts(1 + IDS.length)
  const namesrv = await startApogeeNamesrv(join(folder, 'namesrv'), port)
  const nodes = await placeMembers(folder, port)
  try {
    for (const node of nodes) {
      await convertMember(node, old, Math.max(0, entries - 1 - LATE_ENTRIES), '--ahead')
    }
    spawnSync('sync')
    const startedMs = performance.now()
    const elapsed = (): number => (performance.now() - startedMs) / 1000
    await Promise.all(nodes.map((node) => convertMember(node, old, entries - 1)))
    const finishSeconds = elapsed()
    await Promise.all(nodes.map((node) => node.start()))
    await until('a send is acknowledged', 120_000, async () =>
      (await Promise.all(nodes.map(acceptsSend))).includes(true),
    )
    return { finishSeconds, pauseSeconds: elapsed() }
  } finally {
    await Promise.all(nodes.map((node) => node.kill()))
    await namesrv.running.stop(60_000)
    rmSync(folder, { recursive: true, force: true })
  }
}

async function placeMembers(folder: string, port: number): Promise<BrokerNode[]> {
  const dLegerPeers = IDS.map((id, i) => `${id}-127.0.0.1:${port + 1 + i}`).join(';')
  const nodes: BrokerNode[] = []
  for (const name of IDS) {
    const node = await BrokerNode.place({
      kind: 'apogee',
      name,
      brokerName: 'broker-a',
      brokerId: 0,
      role: 'ASYNC_MASTER',
      namesrvAddr: `127.0.0.1:${port}`,
      dir: join(folder, name),
      usesProductDefaults: true,
      conf: { enableDLegerCommitLog: true, dLegerPeers, dLegerSelfId: name, grpcServerPort: -1 },
    })
    nodes.push(node)
  }
  return nodes
}

async function convertMember(
  { dir, name, storeDir }: BrokerNode,
  old: string,
  committedIndex: number,
  ...flags: string[]
): Promise<void> {
  const member = join(old, `dledger-${name}`)
  mkdirSync(member, { recursive: true })
  writeFileSync(join(member, 'checkpoint'), `committedIndex=${committedIndex}\n`)
  writeFileSync(join(member, 'currterm'), 'currTerm=1\nvoteLeader=n0\n')
  const conf = writeConf(dir, 'old.conf', {
    storePathRootDir: old,
    storePathDLedgerCommitLog: join(old, 'dledger-n0', 'data'),
    dLegerSelfId: name,
  })
  const args = [
    apogeeBin,
    'store',
    'convert',
    '-c',
    conf,
    '--to',
    storeDir,
    '--rate',
    '0',
    ...flags,
  ]
  await mustRun({ command: process.execPath, args, timeoutMs: TIMEOUT_MS })
}

async function acceptsSend({ address }: BrokerNode): Promise<boolean> {
  const client = await RawClient.connect(address)
  try {
    const header = { a: 'p', b: 'T', c: 'TBW102', d: 1, e: 0, f: 0, g: Date.now(), h: 0 }
    return (await client.request(SEND_MESSAGE_V2, header, Buffer.from('first'))).code === 0
  } finally {
    client.close()
  }
}
