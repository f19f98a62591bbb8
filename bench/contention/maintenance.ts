// The phases in which a broker or its operator does the competing work.

import {
  existsSync,
  globSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  utimesSync,
} from 'node:fs'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { MemoryVolume } from '../../e2e/faults/volume.ts'
import { logRange, runtimeInfo, setBrokerConfig } from '../../e2e/harness/broker-facts.ts'
import type { BrokerNode } from '../../e2e/harness/broker-node.ts'
import { RunningProcess } from '../../e2e/harness/processes.ts'
import { RawClient } from '../../e2e/harness/raw-client.ts'
import { until } from '../../e2e/harness/until.ts'
import { withRaftProperties } from '../candidates/pair.ts'
import { sum } from '../measure/statistics.ts'
import { VOLUME_LIMITS } from './limited-volume.ts'
import { logFiles, type Site, type Values } from './site.ts'
import { RECORD_BYTES, sendLarge } from './stored-log.ts'
import { beside, keptCold, pause, type Work } from './work.ts'

const TIMEOUT_MS = 300_000
const POLL_MS = 100
const SCRUB_BYTES_PER_SECOND = 1e9
const DELETE_EXPIRED_COMMITLOG = 329
const FILE_BYTES = 2 ** 30
const DELETED_FILES = 3
const SETTLE_MS = 15_000
const EXPIRED_AGE_MS = 100 * 3_600_000

/** Returns the work of watching a byte count, until it reaches `end`. */
function progress(bytes: () => Promise<number>, end = Number.POSITIVE_INFINITY): Work {
  return async (_site, signal) => {
    const first = await bytes()
    const startedMs = performance.now()
    let last = first
    while (last < end && (await pause(POLL_MS, signal))) last = await bytes()
    return { workMBps: (last - first) / 1000 / (performance.now() - startedMs) }
  }
}

export async function scrub(site: Site): Promise<Values> {
  const { address } = site.leader
  const scrubbed = async (): Promise<number> =>
    Number((await runtimeInfo(address))['scrubReadBytes'])
  const before = await scrubbed()
  await setBrokerConfig(address, 'scrubIntervalMs', '100')
  await setBrokerConfig(address, 'scrubBytesPerSecond', String(SCRUB_BYTES_PER_SECOND))
  await until('the scrub begins', TIMEOUT_MS, async () => (await scrubbed()) > before)
  const values = await beside(site, keptCold(progress(scrubbed)))
  await setBrokerConfig(address, 'scrubBytesPerSecond', '0')
  return values
}

/** The backup goes to memory, so that its writes do not reach the disk below the volumes. */
export async function backup(site: Site): Promise<Values> {
  await using cleanup = new AsyncDisposableStack()
  const { address, command, dir } = site.leader
  const sizeMiB = Math.ceil((2 * (await logRange(address)).max) / 2 ** 20)
  const { path } = cleanup.adopt(await MemoryVolume.create(sizeMiB), (volume) => volume.dispose())
  const running = new RunningProcess({
    name: 'backup',
    command: process.execPath,
    args: [
      command[0]!,
      'backup',
      '-b',
      address,
      '-n',
      site.group.namesrvAddr,
      '--to',
      join(path, 'backup'),
      '--rate',
      '0',
    ],
    logFile: join(dir, 'backup.out'),
  })
  cleanup.defer(async () => {
    running.kill()
    await running.exited
  })
  const copied = async (): Promise<number> => {
    if (!running.running && (await running.exited).code !== 0) {
      throw new Error(`the backup failed: ${readFileSync(running.logFile, 'utf8')}`)
    }
    const files = globSync(join(path, '**'))
    return sum(files.map((file) => (statSync(file, { throwIfNoEntry: false })?.blocks ?? 0) * 512))
  }
  const hasBegun = async (): Promise<boolean> => (await copied()) > 2 ** 20
  await until('the backup begins', TIMEOUT_MS, hasBegun, { failFast: true })
  return await beside(site, progress(copied, site.storedBytes))
}

/** An empty slave or a member with a new volume copies the log. */
export async function catchUp(site: Site): Promise<Values> {
  const { group, isRaft, leader, options } = site
  const replica = isRaft ? group.masters.find((member) => member !== leader)! : group.slave
  const start = (): Promise<void> =>
    isRaft ? withRaftProperties(false, () => replica.start()) : replica.start()
  // DLedger would need minutes to finish the copy, so its member gets the old store back.
  const oldStore = isRaft && site.product === 'apache' ? `${replica.storeDir}.old` : null
  await replica.kill()
  if (oldStore !== null) renameSync(replica.storeDir, oldStore)
  rmSync(replica.storeDir, { recursive: true, force: true })
  const end = (await logRange(leader.address)).max
  await start()
  await until('the replica begins to copy', TIMEOUT_MS, async () => (await site.endOf(replica)) > 0)
  const copied = async (): Promise<number> => (await logRange(replica.address)).max
  if ((await copied()) >= end)
    throw new Error('the replica caught up during its start; increase --sizes')
  const values = await beside(site, progress(copied, end))
  if (oldStore !== null) {
    await replica.kill()
    rmSync(replica.storeDir, { recursive: true })
    renameSync(oldStore, replica.storeDir)
    await start()
  }
  await (isRaft ? site.replicate() : replica.kill())
  // The leader's link carries each new message to the consumer, and to the other follower.
  const sent = site.rate * RECORD_BYTES
  const linkFree = (options.linkMbit * 1e6) / 8 - (isRaft ? 2 : 1) * sent
  const free = Math.min(VOLUME_LIMITS.bytesPerSecond - sent, linkFree)
  return { ...values, shareOfLimit: (values['workMBps']! * 1e6) / free }
}

/** Appends files, lets them expire, and returns the worst of the measurements during which the leader deleted one. */
export async function retention(site: Site): Promise<Values> {
  const { leader, group } = site
  const wanted = Number(basename(logFiles(leader)[0]!)) + (DELETED_FILES + 0.05) * FILE_BYTES
  await site.store(async (address) => {
    const hasFiles = async (): Promise<boolean> => {
      const missing = wanted - (await logRange(address)).max
      if (missing > 0) await sendLarge(address, missing)
      return missing <= 0
    }
    await until('the log has files to delete', TIMEOUT_MS, hasFiles, { failFast: true })
  })
  await site.prepare()
  // The device syncs slowly for some seconds after gigabytes of unthrottled writes, which is no effect of retention.
  await sleep(SETTLE_MS)
  const files = logFiles(leader).slice(0, DELETED_FILES)
  const remaining = (): number => files.filter((file) => existsSync(file)).length
  const expireAll: Work = async (_site, signal) => {
    await pause(1000, signal)
    await Promise.all(
      group.masters.map((member) =>
        expire(
          member,
          files.map((file) => basename(file)),
        ),
      ),
    )
    return {}
  }
  const deleting: Values[] = []
  let work = expireAll
  const isDone = async (): Promise<boolean> => {
    const before = remaining()
    const values = await beside(site, work)
    work = () => Promise.resolve({})
    if (remaining() < before) deleting.push(values)
    return remaining() === 0
  }
  await until('the expired files are deleted', TIMEOUT_MS, isDone, { failFast: true, pollMs: 0 })
  return worstOf(deleting)
}

function worstOf(all: readonly Values[]): Values {
  const worst = { ...all.toSorted((a, b) => b['sendP99Ms']! - a['sendP99Ms']!)[0]! }
  for (const count of ['failed', 'missing', 'elections']) {
    if (count in worst) worst[count] = sum(all.map((values) => values[count]!))
  }
  return worst
}

/** Apogee trusts modification times only when an operator requests the deletion. Apache deletes at its next check. */
async function expire(member: BrokerNode, names: readonly string[]): Promise<void> {
  const old = new Date(Date.now() - EXPIRED_AGE_MS)
  for (const file of logFiles(member))
    if (names.includes(basename(file))) utimesSync(file, old, old)
  if (member.kind === 'apache') return
  const client = await RawClient.connect(member.address)
  const { code, remark } = await client
    .request(DELETE_EXPIRED_COMMITLOG, {})
    .finally(() => client.close())
  if (code !== 0) throw new Error(`${member.address} did not delete its files: ${remark}`)
}
