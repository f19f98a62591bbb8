// Starts the candidates as their users would run them: one process each, with the same durability.
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { startApacheBroker } from '../../e2e/harness/apache.ts'
import { startApogeeProcess } from '../../e2e/harness/apogee.ts'
import { freePorts, RunningProcess } from '../../e2e/harness/processes.ts'
import { type BrokerConf, writeConf } from '../../e2e/harness/target.ts'
import { BROKER_NAME, Candidate, type CandidateName, type CandidateOptions } from './candidate.ts'
import { startKafka } from './kafka.ts'
import { startNats } from './nats.ts'
import { withNodeOptions } from './node-options.ts'

const BOOT_TIMEOUT_MS = 120_000
const FLOOR_SERVER = fileURLToPath(new URL('../floor/server.ts', import.meta.url))
/** Apache's own start script asks for more memory than most machines have. This much is enough for its sends. */
export const APACHE_HEAP = '2g'

export async function startCandidate(
  name: CandidateName,
  options: CandidateOptions,
): Promise<Candidate> {
  mkdirSync(options.folder, { recursive: true })
  const starts = {
    floor: startFloor,
    apogee: startApogeeBroker,
    apache: startApache,
    nats: startNats,
    kafka: startKafka,
  }
  const candidate = await starts[name](options)
  if (options.pin) candidate.pinToServerCores()
  return candidate
}

async function startFloor({ folder, flush }: CandidateOptions): Promise<Candidate> {
  const startedMs = performance.now()
  const running = new RunningProcess({
    name: 'floor',
    command: process.execPath,
    args: [FLOOR_SERVER, flush, '0', folder],
    logFile: join(folder, 'floor.out'),
  })
  const line = await running.waitForLine(/^listening \d+$/, BOOT_TIMEOUT_MS)
  const port = Number(line.split(' ')[1])
  return new Candidate('floor', port, running, performance.now() - startedMs)
}

/**
 * Returns the configuration, which is the same for Apogee and Apache: the defaults, except for folders, ports and the flush
 * mode.
 */
export function brokerConf(
  { folder, flush }: Pick<CandidateOptions, 'folder' | 'flush'>,
  port: number,
): BrokerConf {
  const storeDir = join(folder, 'store')
  return {
    brokerClusterName: 'BenchCluster',
    brokerName: BROKER_NAME,
    brokerId: 0,
    brokerIP1: '127.0.0.1',
    listenPort: port,
    haListenPort: port + 1,
    brokerRole: 'ASYNC_MASTER',
    flushDiskType: flush === 'sync' ? 'SYNC_FLUSH' : 'ASYNC_FLUSH',
    storePathRootDir: storeDir,
    storePathCommitLog: join(storeDir, 'commitlog'),
    diskMaxUsedSpaceRatio: 95,
  }
}

async function placeBroker(options: CandidateOptions): Promise<{ conf: BrokerConf; port: number }> {
  const port = (await freePorts(4)) + 2
  return { conf: { ...brokerConf(options, port), ...options.conf }, port }
}

/** Starts Apogee with `start`. Its processes write their CPU profiles into the folder, if there is one. */
export function withProfile<T>(profileFolder: string | null, start: () => Promise<T>): Promise<T> {
  if (profileFolder === null) return start()
  return withNodeOptions(`--cpu-prof --cpu-prof-dir=${profileFolder}`, start)
}

async function startApogeeBroker(options: CandidateOptions): Promise<Candidate> {
  const { conf, port } = await placeBroker(options)
  const file = writeConf(options.folder, 'broker.conf', conf)
  const startedMs = performance.now()
  const { running } = await withProfile(options.profileFolder, () =>
    startApogeeProcess('broker', ['-c', file], options.folder, options.bin),
  )
  return new Candidate('apogee', port, running, performance.now() - startedMs)
}

async function startApache(options: CandidateOptions): Promise<Candidate> {
  const { conf, port } = await placeBroker(options)
  const startedMs = performance.now()
  const running = await startApacheBroker(options.folder, conf, APACHE_HEAP)
  return new Candidate('apache', port, running, performance.now() - startedMs)
}
