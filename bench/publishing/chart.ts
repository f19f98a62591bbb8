// Draws the headline workloads as bars.
import type { ScenarioResult } from '../report/result.ts'
import { rounded } from './markdown.ts'
import { type Figure, figureOf, hasFailed, hasResult } from './results.ts'
import { LINE, MARGIN, svg } from './svg.ts'
import { HEADLINES, PRODUCTS, type Product, productNames } from './workloads.ts'

const BAR_X = 160
const BAR_WIDTH = 500

function bar(product: Product, { median, min, max }: Figure, scale: number, y: number): string {
  const x = (value: number): number => BAR_X + Math.round(value * scale)
  const kind = product === 'apogee' ? 'ours' : 'peer'
  return [
    `<text x="${MARGIN}" y="${y}">${PRODUCTS[product]}</text>`,
    `<rect class="${kind}" x="${BAR_X}" y="${y - 13}" width="${x(median) - BAR_X}" height="16"/>`,
    `<path d="M${x(min)} ${y - 9}v8m0 -4H${x(max)}m0 -4v8"/>`,
    `<text x="${x(max) + 8}" y="${y}">${rounded(median)}</text>`,
  ].join('')
}

export function chart(results: readonly ScenarioResult[]): string {
  let y = MARGIN + LINE / 2
  const caption =
    'Messages per second: median, lowest and highest round. Each workload has its own scale.'
  const parts = [`<text x="${MARGIN}" y="${y}">${caption}</text>`]
  for (const { en, source, candidates } of HEADLINES) {
    if (!hasResult(results, source[0])) continue
    y += LINE + MARGIN
    parts.push(`<text x="${MARGIN}" y="${y}" font-weight="bold">${en}</text>`)
    const bars = productNames.flatMap((product) => {
      const candidate = candidates[product]
      if (candidate === undefined || hasFailed(results, source[0], candidate)) return []
      return [{ product, ...figureOf(results, source, candidate) }]
    })
    const scale = BAR_WIDTH / Math.max(1, ...bars.map(({ max }) => max))
    for (const one of bars) {
      y += LINE
      parts.push(bar(one.product, one, scale, y))
    }
  }
  return svg('Throughput by workload', y + LINE, parts)
}
