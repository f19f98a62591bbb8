// Controls a client program of any language over its standard input. Each command is a line of `id TAB command TAB
// key=value ...`, and its answer is a line of JSON. e2e/java/src/client describes the commands.
import { isTimingRun } from '@apogee/base/testing'
import type { RunningProcess } from './processes.ts'

export type CommandArguments = Readonly<Record<string, string | number | boolean>>

export interface SentMessage {
  body: string
  status: string
  msgId: string
  offsetMsgId: string
  brokerName: string
  queueId: number
  queueOffset: number
}

export interface ReceivedMessage {
  body: string
  topic: string
  tags: string | null
  keys: string | null
  msgId: string
  queueId: number
  queueOffset: number
  commitLogOffset: number
  reconsumeTimes: number
  bodyCrc: number
  sysFlag: number
  bornTimestamp: number
  storeTimestamp: number
  bornHost: string
  storeHost: string
  properties: Record<string, string>
  receivedAt: number
}

interface QueueOffsets {
  queueId: number
  min: number
  max: number
  earliest: number
  at: number
}

interface PullStep {
  queueId: number
  status: string
  next: number
  min: number
  max: number
}

export interface OwnedQueue {
  topic: string
  brokerName: string
  queueId: number
}

/** The results of all commands. Each command returns some of these fields. */
export interface CommandResults {
  sent: SentMessage[]
  received: ReceivedMessage[]
  found: ReceivedMessage[]
  message: ReceivedMessage | null
  queues: QueueOffsets[]
  pulls: PullStep[]
  committed: Record<string, number>
  error: string
  owned: OwnedQueue[]
  failed: string[]
  /** How often the broker has asked about each transaction, by the body of its message. */
  checks: Record<string, number>
  /** The reply to a request. */
  reply: string
  /** The output of an mqadmin command. */
  output: string
}

interface Answer<Results> {
  id: string
  ok: boolean
  result?: Partial<Results>
  error?: string
}

const COMMAND_TIMEOUT_MS = 90_000

/** Clients time out requests after 3 s by default. That is a bound on wall-clock time, so only the timing run keeps it. */
export const requestTimeout: CommandArguments = isTimingRun() ? {} : { requestTimeoutMs: 30_000 }

/** Anything that takes the commands of a client program and answers in JSON lines. */
export class ClientProgram<Results = CommandResults> {
  private readonly running: RunningProcess
  private readonly waiting = new Map<string, (answer: Answer<Results>) => void>()
  private readonly defaults: CommandArguments
  private next = 1

  constructor(running: RunningProcess, defaults: CommandArguments) {
    this.running = running
    this.defaults = defaults
    running.onLine((line) => {
      if (!line.startsWith('{"id"')) return
      const answer = JSON.parse(line) as Answer<Results>
      this.waiting.get(answer.id)?.(answer)
    })
  }

  /** Runs one command; a failure inside the client rejects with the client's own words. */
  async run(command: string, args: CommandArguments = {}): Promise<Results> {
    const id = String(this.next++)
    const pairs = Object.entries({ ...this.defaults, ...args }).map(
      ([key, value]) => `${key}=${value}`,
    )
    const answer = await new Promise<Answer<Results>>((resolve, reject) => {
      const fail = (why: string): void =>
        reject(new Error(`${this.running.name} ${command}: ${why}; see ${this.running.logFile}`))
      const timer = setTimeout(() => fail('no answer in time'), COMMAND_TIMEOUT_MS)
      this.waiting.set(id, (received) => {
        clearTimeout(timer)
        resolve(received)
      })
      void this.running.exited.then(() => {
        clearTimeout(timer)
        fail('the client ended')
      })
      this.running.write(`${[id, command, ...pairs].join('\t')}\n`)
    })
    this.waiting.delete(id)
    if (!answer.ok) throw new Error(`${this.running.name} ${command}: ${answer.error ?? 'failed'}`)
    return answer.result as Results
  }

  /** Hears every line that is no answer. */
  onLine(listener: (line: string) => void): void {
    this.running.onLine((line) => {
      if (!line.startsWith('{"id"')) listener(line)
    })
  }

  get pid(): number {
    return this.running.pid
  }

  async stop(): Promise<void> {
    await this.running.stop(5000)
  }

  /** Kills the process with SIGKILL, and waits for its end. */
  async kill(): Promise<void> {
    this.running.kill()
    await this.running.exited
  }

  /** Ends the process with SIGTERM, and returns its exit code. */
  async terminate(): Promise<number | null> {
    process.kill(this.running.pid, 'SIGTERM')
    return (await this.running.exited).code
  }
}
