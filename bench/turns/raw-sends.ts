// Compares servers under the raw producer of load/turn-load.ts.
import { join } from 'node:path'
import { RunningProcess } from '../../e2e/harness/processes.ts'
import type { Candidate } from '../candidates/candidate.ts'
import type { Samples } from '../report/result.ts'
import {
  type BenchOptions,
  type LoadArguments,
  type LoadTarget,
  loadCommand,
} from '../scenarios/scenario.ts'
import { type Contender, compareInTurns, type TurnOptions } from './turns.ts'

const COMMAND_TIMEOUT_MS = 120_000

/** A single server or a group. */
export interface Server {
  name: string
  /** Returns the node that accepts messages. */
  target(): Promise<LoadTarget>
  suspend?(): void
  resume?(): void
}

export function singleServer(candidate: Candidate, name: string = candidate.name): Server {
  return {
    name,
    target: () => Promise.resolve(candidate),
    suspend: () => candidate.suspend(),
    resume: () => candidate.resume(),
  }
}

function rawSends(
  server: Server,
  load: LoadArguments,
  options: BenchOptions,
): Contender & Disposable {
  const { name } = server
  let current: { running: RunningProcess; port: number; commands: number } | undefined
  const run = async (command: string): Promise<Record<string, number>> => {
    if (current === undefined) throw new Error(`the load of ${name} has not started`)
    const done = new RegExp(`^done ${++current.commands} `)
    current.running.write(`${command}\n`)
    const line = await current.running.waitForLine(done, COMMAND_TIMEOUT_MS)
    return JSON.parse(line.replace(done, '')) as Record<string, number>
  }
  return {
    name,
    prepare: async () => {
      const target = await server.target()
      // A group may have elected another leader.
      if (target.port !== current?.port) {
        current?.running.kill()
        const command = loadCommand('turn-load', target, load, options)
        const logFile = join(options.folder, `${name}-load.out`)
        const running = new RunningProcess({ name: `load of ${name}`, ...command, logFile })
        current = { running, port: target.port, commands: 0 }
      }
      return target.groupPids ?? [target.pid]
    },
    turn: async (seconds) => void (await run(`send ${seconds}`)),
    report: () => run('report'),
    suspend: () => server.suspend?.(),
    resume: () => server.resume?.(),
    [Symbol.dispose]: () => current?.running.kill(),
  }
}

export async function compareSends(
  servers: readonly Server[],
  { shape, ...load }: LoadArguments & { shape: string },
  options: BenchOptions & TurnOptions,
  samples: Samples,
): Promise<void> {
  using loads = new DisposableStack()
  const contenders = servers.map((server) => loads.use(rawSends(server, load, options)))
  await compareInTurns(contenders, shape, options, samples)
}
