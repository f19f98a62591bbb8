// Runs the client library of Apogee, Kafka or NATS against its own server. The process lives for a whole scenario, so
// that its code stays compiled. It reads one command from each line of its input:
//
//   produce SIZE WARMUP_SECONDS SECONDS   sends as fast as it can (Apogee and Kafka)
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

const COMMAND_TIMEOUT_MS = 300_000

export class ClientProcess {
  readonly server: Candidate
  /** Resolves when the server is ready for a command after it has been suspended. */
  ready: () => Promise<void> = () => Promise.resolve()
  private readonly running: RunningProcess
  private commands = 0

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
    let values: Record<string, number> = {}
    let before = { server: 0, client: 0 }
    const unwatch = this.running.onLine((line) => {
      const [word, count, seconds] = line.split(' ')
      if (word === 'begin') before = this.cpuSeconds()
      else if (word === 'end') {
        const { server, client } = this.cpuSeconds()
        values = {
          perSecond: Number(count) / Number(seconds),
          serverMicrosPerMessage: ((server - before.server) * 1e6) / Number(count),
          clientMicrosPerMessage: ((client - before.client) * 1e6) / Number(count),
        }
      }
    })
    this.running.write(`${words.join(' ')}\n`)
    try {
      await this.running.waitForLine(new RegExp(`^done ${++this.commands}$`), COMMAND_TIMEOUT_MS)
      return values
    } finally {
      unwatch()
    }
  }

  /** Suspends the client and its server. */
  suspend(): void {
    process.kill(this.running.pid, 'SIGSTOP')
    this.server.suspend()
  }

  resume(): void {
    this.server.resume()
    process.kill(this.running.pid, 'SIGCONT')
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
