// One interface to the remoting and gRPC client programs, and a way to start each client on its default settings.
import { Sdk } from '../grpc/sdks.ts'
import { rocketmqVersions } from '../harness/builds.ts'
import type { ClientProgram, CommandArguments } from '../harness/client-program.ts'
import { startJavaClient } from '../harness/java-client.ts'
import { startApogeeClient, startGoClient } from '../harness/other-clients.ts'
import { requireSendOk } from '../harness/traffic.ts'

export type ClientKind = 'java5' | 'java4' | 'go' | 'grpc' | 'apogee'

const RECEIVE_WAIT_MS = 10_000
const SDK_DEFAULT_TIMEOUT_MS = 3000
const LONG_TIMEOUT_MS = 15_000
/** The default settings, with timeouts that a busy machine does not reach. */
const LONG_TIMEOUTS: CommandArguments = {
  defaults: true,
  requestTimeoutMs: LONG_TIMEOUT_MS,
  sendTimeoutMs: LONG_TIMEOUT_MS,
}

export interface Received {
  body: string
  receivedAt: number
  /** The gRPC SDKs do not report the queue. */
  queueId?: number
}

/** A producer and a push consumer. */
export interface ClientDriver {
  consume(topic: string, group: string): Promise<void>
  /** Sends the body `PREFIX-0` synchronously, and rejects unless it is acknowledged. */
  send(topic: string, prefix: string): Promise<unknown>
  /** Returns all deliveries so far. May first wait a while for their number to reach `expected`. */
  received(expected: number): Promise<readonly Received[]>
  kill(): Promise<void>
}

/**
 * `options` are added to each command. The consumer has its own connections, as in a separate application, so that a send
 * timeout does not close them.
 */
export function remotingDriver(
  program: ClientProgram,
  options: CommandArguments = {},
): ClientDriver {
  return {
    async consume(topic, group) {
      await program.run('start-consumer', { ...options, name: 'c', instance: group, group, topic })
    },
    async send(topic, prefix) {
      const { sent } = await program.run('send', { ...options, topic, count: 1, prefix })
      return requireSendOk(sent[0])
    },
    async received(expected) {
      const wanted = { name: 'c', expected, timeoutMs: RECEIVE_WAIT_MS, settleMs: 0 }
      return (await program.run('await-consumer', wanted)).received
    },
    kill: () => program.kill(),
  }
}

function sdkDriver(sdk: Sdk): ClientDriver {
  let deliveries: readonly Received[] = []
  return {
    consume(topic, group) {
      deliveries = sdk.deliveries(group)
      return sdk.consume('push', topic, group)
    },
    send: (topic, prefix) => sdk.send(topic, { prefix }),
    received: () => Promise.resolve(deliveries),
    kill: () => sdk.kill(),
  }
}

/** Starts a client with its default timeouts, intervals and retries. `address` is a NameServer or a gRPC endpoint. */
export async function startDefaultClient(
  kind: ClientKind,
  address: string,
  dir: string,
  timeouts: 'default' | 'long' = 'default',
): Promise<ClientDriver> {
  const options = timeouts === 'long' ? LONG_TIMEOUTS : { defaults: true }
  if (kind === 'grpc') {
    const timeoutMs = timeouts === 'long' ? LONG_TIMEOUT_MS : SDK_DEFAULT_TIMEOUT_MS
    return sdkDriver(await Sdk.start('nodejs', address, dir, timeoutMs))
  }
  // The Go program sets only a timeout that this client applies to transactions.
  if (kind === 'go') return remotingDriver(await startGoClient(address, '', dir))
  if (kind === 'apogee') return remotingDriver(await startApogeeClient(address, dir), options)
  const version = kind === 'java5' ? rocketmqVersions.current : rocketmqVersions.last4
  return remotingDriver(await startJavaClient({ version, namesrvAddr: address, dir }), options)
}
