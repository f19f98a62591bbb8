import { equal } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import {
  type CliResult,
  type LogLine,
  NodeProcess,
  type NodeStatus,
  readNodes,
  runCli,
  runToEnd,
  testFolder,
} from 'apogee/testing'
import type { UntilOptions } from '../harness/until.ts'

export const WAIT_LIMIT_MS = 60_000
export const POLLING: UntilOptions = { pollMs: 50, failFast: true }

interface Run {
  readonly code: number | NodeJS.Signals
  readonly text: string
  readonly log: readonly LogLine[]
}

/** A folder whose cluster is gone when the test is over, whatever happened. */
export function clusterFolder(t: TestContext): {
  dir: string
  run: (...words: string[]) => Promise<Run>
  status: () => Promise<NodeStatus[]>
} {
  let dir = ''
  // Before the folder goes, which tells who runs.
  t.after(async () => {
    const processes = readNodes(dir).map((node) => new NodeProcess(node))
    await Promise.all(processes.filter(({ pid }) => pid !== null).map((one) => one.kill()))
  })
  dir = join(testFolder(t), 'cluster')
  const run = (...words: string[]): Promise<Run> => runToEnd(['cluster', ...words, '--dir', dir])
  const status = async (): Promise<NodeStatus[]> => {
    const { text } = await run('status', '-o', 'json')
    return (JSON.parse(text) as { items: NodeStatus[] }).items
  }
  return { dir, run, status }
}

export const seen = (items: readonly NodeStatus[]): string[] =>
  items.map(({ inSync, node, role, serves, state }) =>
    [node, role, state, ...(inSync === null ? [] : [`inSync=${inSync}`]), ...serves].join(' '),
  )

/** Sets environment variables for the processes that the test starts. */
export function setEnvironment(t: TestContext, variables: Readonly<Record<string, string>>): void {
  const before = { ...process.env }
  Object.assign(process.env, variables)
  t.after(() => {
    for (const name of Object.keys(variables)) {
      if (before[name] === undefined) delete process.env[name]
      else process.env[name] = before[name]
    }
  })
}

/** Gives the test and its processes their own contexts, and returns a command line that uses them. */
export function ownContexts(t: TestContext): (...words: string[]) => Promise<CliResult> {
  const environment = { XDG_CONFIG_HOME: testFolder(t) }
  setEnvironment(t, environment)
  return (...words) => runCli(words, { environment })
}

/** Returns the fields of the banner of a successful start. */
export function bannerOf({ code, log, text }: Run): LogLine {
  equal(code, 0, text)
  return log.find((line) => line['event'] === 'boot_success')!
}

/** Returns the credentials that `--secure` has generated. */
export function adminOf(dir: string): { accessKey: string; secretKey: string } {
  const secretKey = readFileSync(join(dir, 'secrets', 'admin.password'), 'utf8').trim()
  return { accessKey: 'admin', secretKey }
}
