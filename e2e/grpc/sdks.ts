// The gRPC clients of RocketMQ 5, as the registries serve them. One driver program for each language takes the same
// commands; README.md describes them.
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { isFullRun } from '@apogee/base/testing'
import { grpcPrograms } from '../harness/builds.ts'
import { ClientProgram, type CommandArguments, requestTimeout } from '../harness/client-program.ts'
import { quietMs } from '../harness/drained.ts'
import { bodiesOf } from '../harness/expect.ts'
import { RunningProcess } from '../harness/processes.ts'

const all = ['nodejs', 'java', 'go', 'python'] as const
export type Language = (typeof all)[number]

/** The tested SDKs: those that INTEROP_SDKS names, or else all in the full run and Node.js in the gate. */
export const languages: readonly Language[] = all.filter((name) => {
  return (process.env['INTEROP_SDKS'] ?? (isFullRun() ? name : 'nodejs')).split(',').includes(name)
})

const READY_TIMEOUT_MS = 60_000
/**
 * Longest wait for messages. It is more than the minute after which a message comes again whose delivery was lost on
 * the way.
 */
const WAIT_MS = 80_000
/** The SDKs wait 3 s by default. On a busy machine a send then fails, or is repeated and stored twice. */
const SEND_TIMEOUT_MS = 30_000
const RECEIVE_CALLS_MAX = 6
const POLL_MS = 10

export interface SdkReceipt {
  body: string
  messageId: string
  recallHandle?: string
}

/** A message as a client shows it. Fields that a client does not have are absent or null. */
export interface SdkMessage {
  body: string
  /** Bytes of the body. */
  size: number
  messageId: string
  topic: string
  tag?: string | null
  keys: string[]
  group?: string | null
  lite?: string | null
  priority?: number | null
  properties: Record<string, string>
  attempt: number
  receivedAt: number
}

/** The results of all commands. Each command fills its own part. */
interface SdkResults {
  sent: SdkReceipt[]
  received: SdkMessage[]
  messageId: string
}

interface SdkEvent {
  consumer?: string
  received?: SdkMessage
  checked?: string
}

export async function startSdkProcess(language: Language, dir: string): Promise<RunningProcess> {
  const [command, ...args] = await grpcPrograms[language]()
  const home = join(dir, `sdk-${language}`)
  const running = new RunningProcess({
    name: `${language} client`,
    command,
    args,
    // The clients write their logs below the home folder; Java takes it from a property.
    env: { HOME: home, JAVA_TOOL_OPTIONS: `-Duser.home=${home}` },
    logFile: join(home, 'client.out'),
  })
  await running.waitForLine(/"ready":\s?true/, READY_TIMEOUT_MS)
  return running
}

/** One client program, with what its push consumers have received so far. */
export class Sdk {
  readonly language: Language
  /** Bodies of the transactions that the server has asked about. */
  private readonly checked = new Set<string>()
  private readonly program: ClientProgram<SdkResults>
  private readonly byGroup = new Map<string, SdkMessage[]>()
  private hasEnded = false

  private constructor(language: Language, program: ClientProgram<SdkResults>) {
    this.language = language
    this.program = program
    program.onLine((line) => {
      if (!line.startsWith('{')) return
      const { checked, consumer, received } = JSON.parse(line) as SdkEvent
      if (checked !== undefined) this.checked.add(checked)
      if (received !== undefined) this.deliveries(consumer!).push(received)
    })
  }

  static async start(
    language: Language,
    endpoints: string,
    dir: string,
    sendTimeoutMs: number = SEND_TIMEOUT_MS,
  ): Promise<Sdk> {
    const running = await startSdkProcess(language, dir)
    return new Sdk(
      language,
      new ClientProgram(running, { endpoints, sendTimeoutMs, ...requestTimeout }),
    )
  }

  async send(topic: string, args: CommandArguments = {}): Promise<SdkReceipt[]> {
    return (await this.program.run('send', { topic, prefix: 'message', ...args })).sent
  }

  /** Commits a transaction that `send` has left to the check. Only the program for Node.js has this command. */
  async commit(messageId: string): Promise<void> {
    await this.program.run('commit', { messageId })
  }

  async recall(topic: string, handle: string): Promise<string> {
    return (await this.program.run('recall', { topic, handle })).messageId
  }

  /** Starts a consumer under the name of its group. */
  async consume(
    kind: 'push' | 'simple' | 'lite' | 'lite-simple',
    topic: string,
    group: string,
    args: CommandArguments = {},
  ): Promise<void> {
    await this.program.run('start-consumer', { name: group, kind, topic, group, ...args })
  }

  async stopConsumer(group: string): Promise<void> {
    await this.program.run('stop-consumer', { name: group })
  }

  /** Returns everything that a push consumer was given, in this order, also the messages that it has refused. */
  deliveries(group: string): SdkMessage[] {
    const known = this.byGroup.get(group) ?? []
    this.byGroup.set(group, known)
    return known
  }

  /** Waits until each of these messages has come, and in the full run a little longer for others. */
  async awaitMessages(group: string, sent: readonly SdkReceipt[]): Promise<SdkMessage[]> {
    const all = this.deliveries(group)
    const missing = (): SdkReceipt[] => {
      const came = new Set(all.map(({ messageId }) => messageId))
      return sent.filter(({ messageId }) => !came.has(messageId))
    }
    await this.wait(
      () => missing().length === 0,
      () => bodiesOf(missing()).join(),
    )
    await sleep(quietMs())
    return all
  }

  /** Waits until there are that many deliveries, and in the full run a little longer for one too many. */
  async awaitDeliveries(group: string, count: number): Promise<SdkMessage[]> {
    const all = this.deliveries(group)
    await this.wait(
      () => all.length >= count,
      () => `${count} deliveries: ${all.map(({ attempt, body }) => `${body} (${attempt})`).join()}`,
    )
    await sleep(quietMs())
    return all
  }

  /** Waits until the server has asked about each of these transactions. */
  async awaitChecks(bodies: readonly string[]): Promise<void> {
    await this.wait(
      () => bodies.every((body) => this.checked.has(body)),
      () => `checks of ${bodies.join()}: ${[...this.checked].join()}`,
    )
  }

  private async wait(isDone: () => boolean, state: () => string): Promise<void> {
    const deadline = Date.now() + WAIT_MS
    while (!isDone()) {
      if (Date.now() > deadline) throw new Error(`${this.language} waits for ${state()}`)
      await sleep(POLL_MS)
    }
  }

  /** Calls a simple consumer until it gives messages: a call waits only for some seconds. */
  async receive(group: string, invisibleMs: number, max = 16): Promise<SdkMessage[]> {
    for (let call = 0; call < RECEIVE_CALLS_MAX; call++) {
      const args = { name: group, invisibleMs, max }
      const { received } = await this.program.run('receive', args)
      if (received.length > 0) return received
    }
    throw new Error(`${this.language}: nothing came in ${RECEIVE_CALLS_MAX} calls`)
  }

  async acknowledge(group: string, messageId: string): Promise<void> {
    await this.program.run('acknowledge', { name: group, messageId })
  }

  /** Hides a received message for another time. */
  async hide(group: string, messageId: string, invisibleMs: number): Promise<void> {
    await this.program.run('hide', { name: group, messageId, invisibleMs })
  }

  /** Whether the client was told to end. Loops that use it must end too. */
  get isEnded(): boolean {
    return this.hasEnded
  }

  async stop(): Promise<void> {
    this.hasEnded = true
    await this.program.stop()
  }

  async kill(): Promise<void> {
    this.hasEnded = true
    await this.program.kill()
  }
}
