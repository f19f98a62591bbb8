// The servers that the gRPC clients talk to: a NameServer, a broker and a proxy, of Apogee or of Apache.

import { join } from 'node:path'
import { startApacheProxy } from '../harness/apache.ts'
import { startApogeeBroker, startApogeeProxy } from '../harness/apogee.ts'
import { BrokerNode } from '../harness/broker-node.ts'
import { startNamesrv } from '../harness/name-server.ts'
import { freePorts, type RunningProcess } from '../harness/processes.ts'
import { waitForRoute } from '../harness/raw-client.ts'
import { Server, type ServerProcess } from '../harness/server.ts'
import {
  type BrokerConf,
  chosenTarget,
  commonBrokerConf,
  type TargetKind,
} from '../harness/target.ts'
import { transactionConf } from '../interop/transaction-scenarios.ts'

const SYSTEM_TOPIC = 'SELF_TEST_TOPIC'
const BOOT_TIMEOUT_MS = 60_000
const BROKER_NAME = 'grpc-a'

/** Recalls, lite topics and topics for all types of messages are off in Apache's broker unless it is told otherwise. */
export const grpcConf: BrokerConf = {
  ...transactionConf,
  recallMessageEnable: true,
  enableLmq: true,
  enableMultiDispatch: true,
  enableMixedMessageType: true,
}

export interface GrpcServers {
  /** The address of the proxy, in the form that clients take. */
  readonly endpoints: string
  readonly namesrvAddr: string
  readonly brokerAddr: string
  /** The process of the broker; a proxy in the same process dies with it. */
  readonly broker: ServerProcess
  /** Waits until the NameServer shows the broker's topic. */
  awaitRoute(topic: string): Promise<void>
  end(): Promise<void>
}

export const isApart: boolean = process.env['INTEROP_SHAPE'] === 'apart'

/** Starts the servers that INTEROP_TARGET names. INTEROP_SHAPE=apart gives each of them a process of its own. */
export async function startTarget(dir: string): Promise<GrpcServers> {
  const kind = chosenTarget()
  if (!isApart) return await startTogether(kind, dir)
  return await startApart({ dir, broker: kind, proxy: kind })
}

interface ApartOptions {
  dir: string
  broker: TargetKind
  proxy: TargetKind
}

/**
 * Starts a NameServer, a broker and a proxy, each in a process of its own. Broker and proxy may be of different
 * products.
 */
export async function startApart({ broker, dir, proxy }: ApartOptions): Promise<GrpcServers> {
  const namesrv = await startNamesrv(broker, join(dir, 'namesrv'))
  const role = 'ASYNC_MASTER'
  const node = await BrokerNode.place({
    kind: broker,
    dir: join(dir, 'broker'),
    brokerName: BROKER_NAME,
    brokerId: 0,
    role,
    namesrvAddr: namesrv.address,
    // Apogee's broker would serve gRPC clients itself.
    conf: broker === 'apogee' ? { ...grpcConf, grpcServerPort: -1 } : grpcConf,
  })
  const door = await placeProxy(proxy, join(dir, 'proxy'), namesrv.address)
  return await started(namesrv, node, node.address, door)
}

/** Further keys for each server. Only Apache's proxy has a configuration of its own beside that of its broker. */
type MoreConf = Partial<Record<'namesrv' | 'broker' | 'proxy', BrokerConf>>

/** Starts a NameServer, and a broker and its proxy in one process. */
export async function startTogether(
  kind: TargetKind,
  dir: string,
  more: MoreConf = {},
): Promise<GrpcServers> {
  const namesrv = await startNamesrv(kind, join(dir, 'namesrv'), more.namesrv)
  const port = (await freePorts(6)) + 2
  const brokerConf = {
    brokerName: BROKER_NAME,
    namesrvAddr: namesrv.address,
    ...grpcConf,
    ...more.broker,
  }
  const ports = { namesrv: 0, broker: port }
  const conf = commonBrokerConf({ dir, brokerConf }, ports, join(dir, 'store'))
  const grpcServerPort = port + 2
  const start = async (): Promise<RunningProcess> => {
    const { address: namesrvAddr } = namesrv
    if (kind === 'apache') {
      return await startApacheProxy(dir, {
        port: grpcServerPort,
        namesrvAddr,
        brokerConf: conf,
        proxyConf: more.proxy ?? {},
      })
    }
    return (await startApogeeBroker(dir, { ...conf, grpcServerPort }, namesrvAddr)).running
  }
  const node = new Server('broker and proxy', grpcServerPort, start)
  return await started(namesrv, node, `127.0.0.1:${port}`, node)
}

export async function placeProxy(
  kind: TargetKind,
  dir: string,
  namesrvAddr: string,
): Promise<Server> {
  const port = await freePorts(2)
  return new Server('proxy', port, async () => {
    if (kind === 'apache') return await startApacheProxy(dir, { port, namesrvAddr })
    return (await startApogeeProxy(dir, port, namesrvAddr)).running
  })
}

async function started(
  namesrv: Server,
  broker: ServerProcess,
  brokerAddr: string,
  proxy: Server,
): Promise<GrpcServers> {
  const all = new Set([proxy, broker, namesrv])
  const end = async (): Promise<void> => {
    await Promise.all([...all].map((server) => server.kill()))
  }
  const awaitRoute = async (topic: string): Promise<void> => {
    await waitForRoute(namesrv.address, topic, BOOT_TIMEOUT_MS)
  }
  try {
    await broker.start()
    await awaitRoute(SYSTEM_TOPIC)
    await proxy.start()
  } catch (error) {
    await end()
    throw error
  }
  return {
    endpoints: proxy.address,
    namesrvAddr: namesrv.address,
    brokerAddr,
    broker,
    awaitRoute,
    end,
  }
}
