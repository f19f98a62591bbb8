import { ok } from 'node:assert/strict'
import { join } from 'node:path'
import type { TestContext } from 'node:test'
import { setTimeout as sleep } from 'node:timers/promises'
import {
  type LogLine,
  NodeProcess,
  type NodeStatus,
  readNodes,
  runToEnd,
  testFolder,
} from 'apogee/testing'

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

export async function until(isSo: () => Promise<boolean>): Promise<void> {
  const endMs = performance.now() + 20_000
  while (!(await isSo())) {
    ok(performance.now() < endMs, 'it did not come to that')
    await sleep(50)
  }
}

export const seen = (items: readonly NodeStatus[]): string[] =>
  items.map(({ inSync, node, role, serves, state }) =>
    [node, role, state, ...(inSync === null ? [] : [`inSync=${inSync}`]), ...serves].join(' '),
  )
