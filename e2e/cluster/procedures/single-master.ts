// The procedures for a master without replicas.
import { rejects } from 'node:assert/strict'
import { mkdirSync, readFileSync, renameSync, rmSync, truncateSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import type { ClientProgram } from '../../harness/client-program.ts'
import { temporaryFolder } from '../../harness/processes.ts'
import { until } from '../../harness/until.ts'
import { logFileNames } from '../compare-logs.ts'
import { WAIT_MS } from '../witness-steps.ts'
import { copy, openHttpPort, Site, snapshot, untilLogged } from './site.ts'

const FILE_SIZE = 65_536

export async function singleMaster(t: TestContext, jvm: ClientProgram): Promise<void> {
  const conf = { mappedFileSizeCommitLog: FILE_SIZE, maxMessageSize: FILE_SIZE / 4 }
  const site = await Site.prepare(t, jvm, { topology: 'masters', conf })
  await site.start()
  await lockedStore(site)
  await otherFileSize(site)
  await incompleteCopy(site)
  await restoreBackup(site)
  await missingFile(site)
}

async function lockedStore(site: Site): Promise<void> {
  await site.procedure('recovery.md#a-store-does-not-open STORE_LOCKED', async () => {
    const { master } = site.cluster
    const other = await site.cluster.placeCopyOf(master, { storeDir: master.storeDir })
    other.namesrvAddr = ''
    openHttpPort(other)
    await master.stop()
    await other.start()
    await rejects(master.start(), /STORE_LOCKED/)
    await other.stop()
    await master.start()
  })
}

async function otherFileSize(site: Site): Promise<void> {
  await site.procedure('recovery.md#a-store-does-not-open STORE_CONFIG_MISMATCH', async () => {
    const { master } = site.cluster
    await master.stop()
    master.set({ mappedFileSizeCommitLog: 2 * FILE_SIZE })
    await rejects(master.start(), /STORE_CONFIG_MISMATCH/)
    master.set({ mappedFileSizeCommitLog: FILE_SIZE })
    await master.start()
  })
}

/** Replaces the store with a copy whose commit log is older than its other files. Returns the path of the original. */
async function copyInUse({ application, cluster: { master } }: Site): Promise<string> {
  const folder = temporaryFolder('copy')
  const [log, original] = [join(folder, 'commitlog'), join(folder, 'original')]
  await snapshot(master, master.logDir, log)
  await application.catchUp(60)
  const checkpoint = (): string => readFileSync(join(master.storeDir, 'apogee.checkpoint'), 'hex')
  const before = checkpoint()
  await until('the next checkpoint', WAIT_MS, () => checkpoint() !== before)
  await master.kill()
  renameSync(master.storeDir, original)
  await copy(original, master.storeDir)
  rmSync(master.logDir, { recursive: true })
  renameSync(log, master.logDir)
  await rejects(master.start(), /STORE_COPY_INCOMPLETE/)
  return original
}

async function incompleteCopy(site: Site): Promise<void> {
  const { master } = site.cluster
  const name = 'recovery.md#a-store-does-not-open STORE_COPY_INCOMPLETE'
  await site.procedure(`${name}, copied again`, async () => {
    const original = await copyInUse(site)
    rmSync(master.storeDir, { recursive: true })
    await copy(original, master.storeDir)
    await master.start()
  })
  await site.procedure(`${name}, loss accepted`, async () => {
    await site.application.mayLoseDuring(async () => {
      await copyInUse(site)
    })
    truncateSync(join(master.storeDir, 'abort'))
    await master.start()
  })
}

async function restoreBackup(site: Site): Promise<void> {
  const { application } = site
  const { master } = site.cluster
  const name = 'recovery.md#consumers-that-were-ahead-of-the-log backup.md#restore-a-single-master'
  await site.procedure(name, async () => {
    let backup = ''
    await application.mayLoseDuring(async () => {
      backup = await site.backUp()
      await application.catchUp(60)
      await master.loseDisk()
    })
    // An interrupted restore leaves this folder.
    mkdirSync(join(master.storeDir, 'restoring'), { recursive: true })
    await rejects(master.start(), /STORE_RESTORE_INCOMPLETE/)
    await site.restore(backup, master)
    await master.start()
    await site.shows('doctor', /broker-a/)
    await site.apogee(`backup -b broker-a --to ${backup}`)
    await untilLogged([master], /consumer_position_lost/)
  })
}

async function missingFile(site: Site): Promise<void> {
  const { application } = site
  const { master } = site.cluster
  const name = 'recovery.md#a-store-does-not-open STORE_CORRUPT'
  const file = join(master.logDir, String(FILE_SIZE).padStart(20, '0'))
  await site.procedure(`${name}, file restored`, async () => {
    await application.atHighRate(async () => {
      await until('four log files', WAIT_MS, () => logFileNames(master.logDir).length >= 4)
    })
    await master.stop()
    const bytes = readFileSync(file)
    rmSync(file)
    await rejects(master.start(), /STORE_CORRUPT/)
    writeFileSync(file, bytes)
    await master.start()
  })
  await site.procedure(`${name}, file of zeros`, async () => {
    application.mayDelete(({ logOffset }) => Math.floor(logOffset / FILE_SIZE) === 1)
    await master.stop()
    writeFileSync(file, Buffer.alloc(FILE_SIZE))
    await master.start()
  })
}
