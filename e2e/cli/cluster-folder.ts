import { join } from 'node:path'
import type { TestContext } from 'node:test'
import {
  type LogLine,
  NodeProcess,
  type NodeStatus,
  readNodes,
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
