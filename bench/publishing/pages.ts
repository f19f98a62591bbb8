import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ScenarioResult } from '../report/result.ts'
import { chart } from './chart.ts'
import { fillBlocks } from './markdown.ts'
import { readmeBlocks } from './readme.ts'
import { goalBlocks, performanceBlocks } from './tables.ts'

type Render = (results: readonly ScenarioResult[], text: string) => string

const PAGES: Readonly<Record<string, Render>> = {
  'README.md': (results, text) => fillBlocks(text, readmeBlocks(results, 'en')),
  'README.zh-CN.md': (results, text) => fillBlocks(text, readmeBlocks(results, 'zh')),
  'bench/goals.md': (results, text) => fillBlocks(text, goalBlocks(results)),
  'docs/operating/performance.md': (results, text) => fillBlocks(text, performanceBlocks(results)),
  'docs/operating/performance.svg': chart,
}

export const PAGE_PATHS: readonly string[] = Object.keys(PAGES)

/** Returns the path below `root` and the correct text of each file that disagrees with the results. */
export function outdatedPages(
  root: string,
  results: readonly ScenarioResult[],
): [path: string, text: string][] {
  return Object.entries(PAGES).flatMap(([path, render]): [string, string][] => {
    const file = join(root, path)
    const current = existsSync(file) ? readFileSync(file, 'utf8') : ''
    const text = render(results, current)
    return text === current ? [] : [[path, text]]
  })
}
