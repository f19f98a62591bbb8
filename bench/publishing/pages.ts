import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { ScenarioResult } from '../report/result.ts'
import { chart } from './chart.ts'
import { fillBlocks } from './markdown.ts'
import { performanceBlocks, readmeBlocks } from './tables.ts'

/** Returns the path below `root` and the correct text of each file that disagrees with the results. */
export function outdatedPages(
  root: string,
  results: readonly ScenarioResult[],
): [path: string, text: string][] {
  const pages: Record<string, (text: string) => string> = {
    'README.md': (text) => fillBlocks(text, readmeBlocks(results, 'en')),
    'README.zh-CN.md': (text) => fillBlocks(text, readmeBlocks(results, 'zh')),
    'docs/operating/performance.md': (text) => fillBlocks(text, performanceBlocks(results)),
    'docs/operating/performance.svg': () => chart(results),
  }
  return Object.entries(pages).flatMap(([path, render]): [string, string][] => {
    const file = join(root, path)
    const current = existsSync(file) ? readFileSync(file, 'utf8') : ''
    const text = render(current)
    return text === current ? [] : [[path, text]]
  })
}
