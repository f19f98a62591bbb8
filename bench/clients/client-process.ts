// Runs the client library of Apogee, Kafka or NATS against its own server. The process lives for a whole scenario, so
// that its code stays compiled. It reads one command from each line of its input:
//
//   produce SIZE SECONDS                  sends as fast as it can, then waits for all responses (Apogee and Kafka)
//   consume GROUP SKIPPED COUNT           reads from the first message on, and measures COUNT after SKIPPED (all)
//   create PARTITIONS                     creates the topic (Kafka)
//   fill SIZE COUNT                       sends COUNT messages (Kafka)
//
// It prints `begin` and `end COUNT SECONDS` around the measured part, and `done N` after its Nth command.
// It exits when a message is refused.
import { join } from 'node:path'
import { RunningProcess } from '../../e2e/harness/processes.ts'
import { type Candidate, LOAD_CORES } from '../candidates/candidate.ts'
import { processUsage } from '../measure/process-usage.ts'
import type { Contender } from '../turns/turns.ts'

const COMMAND_TIMEOUT_MS = 300_000
const ZERO = { count: 0, seconds: 0, server: 0, client: 0 }

export class ClientProcess {
  readonly server: Candidate
  /** Resolves when the server is ready for a command after it has been suspended. */
  ready: () => Promise<void> = () => Promise.resolve()
  private readonly running: RunningProcess
  private commands = 0
  private totals = { ...ZERO }

  constructor(
    server: Candidate,
    words: readonly string[],
    options: { folder: string; pin: boolean },
  ) {
    const [command = '', ...args] = options.pin ? ['taskset', '-c', LOAD_CORES, ...words] : words
    const name = `${server.name} client`
    const logFile = join(options.folder, `${server.name}-client.out`)
    this.server = server
    this.running = new RunningProcess({ name, command, args, logFile })
  }

  /** Runs a command. Returns the rate of its measured part, and the CPU time of both sides for each message. */
  async run(...words: readonly (string | number)[]): Promise<Record<string, number>> {
    await this.ready()
    await this.execute(words)
    return this.report()
  }

  /** Returns this client as a contender that sends messages of `size` bytes. */
  producing(name: string, size: number): Contender {
    return {
      name,
      prepare: () => this.ready().then(() => [this.server.pid, this.running.pid]),
      turn: (seconds) => this.execute(['produce', size, seconds]),
      report: () => Promise.resolve(this.report()),
      suspend: () => this.suspend(),
      resume: () => this.resume(),
    }
  }

  private report(): Record<string, number> {
    const { count, seconds, server, client } = this.totals
    this.totals = { ...ZERO }
    return {
      perSecond: count / seconds,
      serverMicrosPerMessage: (server * 1e6) / count,
      clientMicrosPerMessage: (client * 1e6) / count,
    }
  }

  private async execute(words: readonly (string | number)[]): Promise<void> {
    let before = { server: 0, client: 0 }
    const unwatch = this.running.onLine((line) => {
      const [word, count, seconds] = line.split(' ')
      if (word === 'begin') before = this.cpuSeconds()
      else if (word === 'end') {
        const { server, client } = this.cpuSeconds()
        this.totals.count += Number(count)
        this.totals.seconds += Number(seconds)
        this.totals.server += server - before.server
        this.totals.client += client - before.client
      }
    })
    this.running.write(`${words.join(' ')}\n`)
    try {
      await this.running.waitForLine(new RegExp(`^done ${++this.commands}$`), COMMAND_TIMEOUT_MS)
    } finally {
      unwatch()
    }
  }

  /** Suspends the client and its server. */
  suspend(): void {
    if (this.running.running) process.kill(this.running.pid, 'SIGSTOP')
    this.server.suspend()
  }

  resume(): void {
    this.server.resume()
    if (this.running.running) process.kill(this.running.pid, 'SIGCONT')
  }

  async kill(): Promise<void> {
    this.running.kill()
    await this.running.exited
  }

  private cpuSeconds(): { server: number; client: number } {
    const server = processUsage(this.server.pid).cpuSeconds
    return { server, client: processUsage(this.running.pid).cpuSeconds }
  }
}
