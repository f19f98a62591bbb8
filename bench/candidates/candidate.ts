// A server that is measured: the floor, Apogee, Apache's broker, NATS or Kafka. Scenarios know only this class, so that
// all of them get the same load.
import { spawnSync } from 'node:child_process'
import type { RunningProcess } from '../../e2e/harness/processes.ts'
import type { BrokerConf } from '../../e2e/harness/target.ts'

export const candidateNames = ['floor', 'apogee', 'apache', 'nats', 'kafka'] as const
export type CandidateName = (typeof candidateNames)[number]
export type FlushMode = 'async' | 'sync'

export interface CandidateOptions {
  flush: FlushMode
  /** Folder for the store, the configuration and the logs. A second start in the same folder finds the same store. */
  folder: string
  /** Runs the server on the first core only. */
  pin: boolean
  /** Folder into which Node writes a CPU profile when Apogee ends; null for no profile. */
  profileFolder: string | null
  /** Further settings for broker.conf, Kafka's server.properties or the NATS stream. */
  conf?: BrokerConf
  /** The program of another build of Apogee. */
  bin?: string | undefined
}

/** Name of the broker of each candidate. */
export const BROKER_NAME = 'bench-a'
export const SERVER_CORES = '0'
export const LOAD_CORES = '1'

export class Candidate {
  readonly name: CandidateName
  readonly port: number
  /** Time from the start of the process to its ready line. */
  readonly readyMs: number
  private readonly running: RunningProcess

  constructor(name: CandidateName, port: number, running: RunningProcess, readyMs: number) {
    this.name = name
    this.port = port
    this.readyMs = readyMs
    this.running = running
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  get pid(): number {
    return this.running.pid
  }

  pinToServerCores(): void {
    const args = ['-a', '-p', '-c', SERVER_CORES, String(this.pid)]
    if (spawnSync('taskset', args).status !== 0)
      throw new Error('taskset failed: run without --pin')
  }

  /** Suspends the whole process, so that it takes no CPU time from the candidate that is being measured. */
  suspend(): void {
    if (this.running.running) process.kill(this.pid, 'SIGSTOP')
  }

  resume(): void {
    if (this.running.running) process.kill(this.pid, 'SIGCONT')
  }

  /** Kills the process and waits for its end. */
  async kill(): Promise<void> {
    this.running.kill()
    await this.running.exited
  }

  async stop(): Promise<void> {
    this.resume()
    await this.running.stop()
  }
}
