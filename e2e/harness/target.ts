// The servers that a scenario uses, without showing their product. So the same scenario can run against Apache's
// servers, which proves the scenario, and against Apogee, which it then tests.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { isTimingRun } from '@apogee/base/testing'
import { freePorts, type RunningProcess } from './processes.ts'
import { waitForRoute } from './raw-client.ts'

export const CLUSTER_NAME = 'InteropCluster'

/** Keys and values of a broker.conf, as Apache names them. */
export type BrokerConf = Readonly<Record<string, string | number | boolean>>

export interface StartOptions {
  /** Folder for the configuration, the store and the logs. A second start in the same folder finds the same store. */
  dir: string
  brokerConf?: BrokerConf
  namesrvConf?: BrokerConf
  /** Starts only a broker, which registers with this NameServer. */
  namesrvAddr?: string
  /** The ports of an earlier start, to use them again. */
  ports?: Ports
}

export interface Ports {
  namesrv: number
  /** Port of the broker. Its fast port is 2 lower, and its HA port 1 higher. */
  broker: number
}

export interface Target {
  readonly kind: TargetKind
  readonly namesrvAddr: string
  readonly brokerAddr: string
  readonly brokerName: string
  readonly clusterName: string
  readonly storeDir: string
  readonly ports: Ports
  /** Stops the broker and then the NameServer with SIGTERM, and waits for their end. */
  stop(): Promise<void>
  /** Kills all processes of the target with SIGKILL, and waits for their end. */
  kill(): Promise<void>
}

const targetKinds = ['apogee', 'apache'] as const
export type TargetKind = (typeof targetKinds)[number]

/** Returns the product that INTEROP_TARGET names, or apogee. */
export function chosenTarget(): TargetKind {
  const wanted = process.env['INTEROP_TARGET'] ?? 'apogee'
  const kind = targetKinds.find((name) => name === wanted)
  if (kind === undefined) throw new Error(`INTEROP_TARGET must be one of ${targetKinds.join(', ')}`)
  return kind
}

/**
 * Returns the configuration that the brokers of both products get, unless a test changes it: small files, and Apache's
 * names.
 */
export function commonBrokerConf(
  options: StartOptions,
  ports: Ports,
  storeDir: string,
): Record<string, string | number | boolean> {
  return {
    brokerClusterName: CLUSTER_NAME,
    brokerName: 'interop-a',
    brokerId: 0,
    brokerIP1: '127.0.0.1',
    brokerIP2: '127.0.0.1',
    listenPort: ports.broker,
    haListenPort: ports.broker + 1,
    brokerRole: 'ASYNC_MASTER',
    flushDiskType: 'ASYNC_FLUSH',
    storePathRootDir: storeDir,
    storePathCommitLog: `${storeDir}/commitlog`,
    mappedFileSizeCommitLog: 64 << 20,
    diskMaxUsedSpaceRatio: 97,
    enablePropertyFilter: true,
    recallMessageEnable: true,
    // Apache's broker ends the thread of each of these queues by itself, which takes more than a second.
    reviveQueueNum: 2,
    // Delays and retries take seconds instead of minutes.
    messageDelayLevel: '1s 3s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s 1s',
    // Brokers refuse requests that have waited too long in a queue, by default 200 ms for a send. A machine that runs
    // clients, brokers and compilers at the same time can stall for longer. Other tests cover these refusals.
    waitTimeMillsInSendQueue: 5000,
    waitTimeMillsInPullQueue: 10_000,
    waitTimeMillsInHeartbeatQueue: 31_000,
    // By default, sends are also refused while a write takes longer than 1 s, and one-way sends are then dropped.
    ...(isTimingRun() ? {} : { osPageCacheBusyTimeOutMills: 30_000 }),
    ...options.brokerConf,
  }
}

/** The functions that start and stop the servers of a product. */
export interface Product {
  kind: TargetKind
  bootTimeoutMs: number
  startNamesrv(dir: string, port: number, conf?: BrokerConf): Promise<RunningProcess>
  startBroker(dir: string, conf: BrokerConf, namesrvAddr: string): Promise<RunningProcess>
  /** Stops a process with SIGTERM. Rejects when it does not end as this product should. */
  stop(running: RunningProcess): Promise<void>
}

/** Every broker registers this topic. So when it has a route, the NameServer knows the broker. */
const SYSTEM_TOPIC = 'SELF_TEST_TOPIC'

/** Starts a NameServer and a broker, or a broker alone, in their own processes. */
export async function startProduct(product: Product, options: StartOptions): Promise<Target> {
  const ports: Ports = options.ports ?? {
    namesrv: await freePorts(1),
    broker: (await freePorts(4)) + 2,
  }
  const namesrvAddr = options.namesrvAddr ?? `127.0.0.1:${ports.namesrv}`
  const storeDir = join(options.dir, 'store')
  const conf = commonBrokerConf(options, ports, storeDir)
  const started: RunningProcess[] = []
  const kill = async (): Promise<void> => {
    for (const running of started) running.kill()
    for (const running of started) await running.exited
  }
  try {
    if (options.namesrvAddr === undefined) {
      const dir = join(options.dir, 'namesrv')
      started.push(await product.startNamesrv(dir, ports.namesrv, options.namesrvConf))
    }
    started.unshift(await product.startBroker(options.dir, conf, namesrvAddr))
    await waitForRoute(namesrvAddr, SYSTEM_TOPIC, product.bootTimeoutMs)
  } catch (error) {
    await kill()
    throw error
  }
  return {
    kind: product.kind,
    namesrvAddr,
    brokerAddr: `127.0.0.1:${ports.broker}`,
    brokerName: String(conf['brokerName']),
    clusterName: String(conf['brokerClusterName']),
    storeDir,
    ports,
    kill,
    stop: async () => {
      for (const running of started) await product.stop(running)
    },
  }
}

/** Returns the text of a properties file. */
export function propertiesText(conf: BrokerConf): string {
  return Object.entries(conf)
    .map(([key, value]) => `${key}=${value}\n`)
    .join('')
}

/** Writes a configuration file into the folder, which is made when it is missing. Returns the path of the file. */
export function writeConf(dir: string, name: string, conf: BrokerConf): string {
  mkdirSync(dir, { recursive: true })
  const file = join(dir, name)
  writeFileSync(file, propertiesText(conf))
  return file
}

/** Writes the configuration of a NameServer that keeps its own files in the same folder. */
export function writeNamesrvConf(dir: string, conf: BrokerConf): string {
  const kvConfigPath = join(dir, 'kvConfig.json')
  const configStorePath = join(dir, 'namesrv.properties')
  return writeConf(dir, 'namesrv.conf', { kvConfigPath, configStorePath, ...conf })
}
