// Apache RocketMQ's own NameServer and broker as a target.
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { refuseInReleaseRun } from '@apogee/base/testing'
import { rocketmqJars, rocketmqVersions, server4Jars } from './builds.ts'
import { archiveFlags } from './class-archive.ts'
import { javaArguments } from './java.ts'
import { RunningProcess, temporaryFolder } from './processes.ts'
import {
  type BrokerConf,
  CLUSTER_NAME,
  type Product,
  type StartOptions,
  startProduct,
  type Target,
  writeConf,
  writeNamesrvConf,
} from './target.ts'

const STOP_TIMEOUT_MS = 90_000
const BOOT_TIMEOUT_MS = 120_000
const BOOT_LINE = /boot success|startup successfully/
/**
 * Servers that boot at the same time. A boot keeps a core busy for seconds: when tests that run side by side start eight of
 * them at once on two cores, the last is not up within BOOT_TIMEOUT_MS.
 */
const BOOTS_MAX = 2

/**
 * With its defaults, an idle broker spins on a core until it first saves its metrics of transactions (10 s), and uses a
 * third of a core to compare its timer wheel with the file every second.
 */
const IDLE_CONF: BrokerConf = { transactionMetricFlushInterval: 500, timerFlushIntervalMs: 10_000 }

let boots = 0
const waitingBoots: (() => void)[] = []

/** Runs `boot` when fewer than BOOTS_MAX others are under way. */
async function inTurn<T>(boot: () => Promise<T>): Promise<T> {
  if (boots === BOOTS_MAX) await new Promise<void>((resolve) => waitingBoots.push(resolve))
  else boots++
  try {
    return await boot()
  } finally {
    const next = waitingBoots.shift()
    if (next === undefined) boots--
    else next()
  }
}

type Role = 'namesrv' | 'broker' | 'proxy'

const NAMESRV_MAIN = 'org.apache.rocketmq.namesrv.NamesrvStartup'
const BROKER_MAIN = 'org.apache.rocketmq.broker.BrokerStartup'

interface Jvm {
  jars: string
  flags?: readonly string[]
  fixedHeap?: string | undefined
  /** The prefix of the command, for example to enter a network namespace. */
  inside?: readonly string[]
}

/** Runs a broker until it has registered. */
async function trainBroker(flags: readonly string[]): Promise<void> {
  const jars = await rocketmqJars(rocketmqVersions.current)
  const product: Product = {
    ...apache,
    startNamesrv: (dir, listenPort) => {
      const args = ['-c', writeNamesrvConf(dir, { listenPort })]
      return bootJava('namesrv', dir, NAMESRV_MAIN, args, { jars })
    },
    startBroker: (dir, conf, namesrvAddr) => {
      const args = ['-c', writeBrokerConf(dir, { ...conf, namesrvAddr })]
      return bootJava('broker', dir, BROKER_MAIN, args, { jars, flags })
    },
  }
  const target = await startProduct(product, { dir: temporaryFolder('class-list') })
  // A kill could truncate the last line of the class list.
  await target.stop()
}

async function startJava(
  role: Role,
  dir: string,
  main: string,
  args: readonly string[],
  fixedHeap?: string,
  inside: readonly string[] = [],
): Promise<RunningProcess> {
  refuseInReleaseRun(`Apache's ${role}`)
  const jars = await rocketmqJars(rocketmqVersions.current)
  const flags = await archiveFlags('server', trainBroker)
  return await inTurn(() => bootJava(role, dir, main, args, { jars, flags, fixedHeap, inside }))
}

async function bootJava(
  role: Role,
  dir: string,
  main: string,
  args: readonly string[],
  { jars, flags = [], fixedHeap, inside = [] }: Jvm,
): Promise<RunningProcess> {
  const [command, ...prefix] = [...inside, 'java']
  const running = new RunningProcess({
    name: `apache ${role}`,
    command,
    args: prefix.concat(
      javaArguments({
        classPath: join(jars, '*'),
        main,
        args,
        home: dir,
        heap: fixedHeap ?? (role === 'namesrv' ? '256m' : '1g'),
        fixedHeap: fixedHeap !== undefined,
        flags,
        properties: {
          'rmq.logback.configurationFile': `rmq.${role}.logback.xml`,
          // Without it each start makes keys for a certificate, which takes seconds. Some gRPC clients use only TLS.
          ...(role === 'proxy' ? {} : { 'tls.server.mode': 'disabled' }),
        },
      }),
    ),
    env: { ROCKETMQ_HOME: dir, RMQ_PROXY_HOME: dir },
    logFile: join(dir, 'logs', `${role}.out`),
  })
  await running.waitForLine(BOOT_LINE, BOOT_TIMEOUT_MS)
  return running
}

function writeBrokerConf(dir: string, conf: BrokerConf): string {
  return writeConf(dir, 'broker.conf', { ...IDLE_CONF, ...conf })
}

/** Apache's NameServer alone. */
export async function startApacheNamesrv(
  dir: string,
  port: number,
  conf: BrokerConf = {},
): Promise<RunningProcess> {
  const args = ['-c', writeNamesrvConf(dir, { listenPort: port, ...conf })]
  return await startJava('namesrv', dir, NAMESRV_MAIN, args)
}

/** Apache's broker alone. */
export async function startApacheBroker(
  dir: string,
  conf: BrokerConf,
  fixedHeap?: string,
  inside?: readonly string[],
): Promise<RunningProcess> {
  const args = ['-c', writeBrokerConf(dir, conf)]
  return await startJava('broker', dir, BROKER_MAIN, args, fixedHeap, inside)
}

/** Apache's 4.9 broker alone. */
export async function startApacheBroker4(dir: string, conf: BrokerConf): Promise<RunningProcess> {
  return await startJava4('broker', dir, BROKER_MAIN, writeConf(dir, 'broker.conf', conf))
}

/** Apache's 4.9 NameServer alone. */
export async function startApacheNamesrv4(dir: string, port: number): Promise<RunningProcess> {
  return await startJava4('namesrv', dir, NAMESRV_MAIN, writeNamesrvConf(dir, { listenPort: port }))
}

async function startJava4(
  role: 'broker' | 'namesrv',
  dir: string,
  main: string,
  confFile: string,
): Promise<RunningProcess> {
  refuseInReleaseRun(`Apache's ${role}`)
  const jars = await server4Jars(role)
  // This version does not start without a logging configuration in its home directory.
  mkdirSync(join(dir, 'conf'), { recursive: true })
  writeFileSync(join(dir, 'conf', `logback_${role}.xml`), '<configuration/>')
  return await inTurn(() => bootJava(role, dir, main, ['-c', confFile], { jars }))
}

interface ProxyOptions {
  /** Of the gRPC server; its neighbour takes the remoting protocol. */
  port: number
  namesrvAddr: string
  /** Run this broker in the same process (Apache's local mode). */
  brokerConf?: BrokerConf
  /** Further members of the proxy's own configuration file. */
  proxyConf?: BrokerConf
  fixedHeap?: string
}

/** Apache's proxy, which serves gRPC clients. */
export async function startApacheProxy(
  dir: string,
  options: ProxyOptions,
): Promise<RunningProcess> {
  const { brokerConf, fixedHeap, namesrvAddr, port } = options
  mkdirSync(dir, { recursive: true })
  const file = join(dir, 'proxy.json')
  const config = {
    grpcServerPort: port,
    remotingListenPort: port + 1,
    localServeAddr: '127.0.0.1',
    rocketMQClusterName: CLUSTER_NAME,
    ...options.proxyConf,
  }
  writeFileSync(file, JSON.stringify(config))
  const args = ['-pc', file, '-n', namesrvAddr]
  if (brokerConf === undefined) args.push('-pm', 'cluster')
  else args.push('-pm', 'local', '-bc', writeBrokerConf(dir, brokerConf))
  return await startJava('proxy', dir, 'org.apache.rocketmq.proxy.ProxyStartup', args, fixedHeap)
}

export const apache: Omit<Product, 'startBroker'> = {
  kind: 'apache',
  bootTimeoutMs: BOOT_TIMEOUT_MS,
  startNamesrv: startApacheNamesrv,
  stop: async (running) => {
    const exit = await running.stop(STOP_TIMEOUT_MS)
    if (exit.signal === 'SIGKILL') throw new Error(`${running.name} did not stop in time`)
  },
}

export async function startApache(options: StartOptions, fixedHeap?: string): Promise<Target> {
  const startBroker: Product['startBroker'] = (dir, conf, namesrvAddr) =>
    startApacheBroker(dir, { ...conf, namesrvAddr }, fixedHeap)
  return await startProduct({ ...apache, startBroker }, options)
}
