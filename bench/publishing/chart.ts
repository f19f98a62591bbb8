// Draws the headline workloads as bars. The chart has its own background, because the theme of a page that embeds it can
// differ from the color scheme that the image sees.
import type { ScenarioResult } from '../report/result.ts'
import { rounded } from './markdown.ts'
import { type Figure, figureOf } from './results.ts'
import { HEADLINES, PRODUCTS, type Product, productNames } from './workloads.ts'

const WIDTH = 760
const MARGIN = 16
const LINE = 22
const BAR_X = 160
const BAR_WIDTH = 500
const STYLE = `<style>
svg { font: 13px system-ui, sans-serif; fill: #1f2328 }
.page { fill: #fff } .ours { fill: #4493f8 } .peer { fill: #afb8c1 } path { stroke: #1f2328 }
@media (prefers-color-scheme: dark) {
  svg { fill: #e6edf3 } .page { fill: #0d1117 } .ours { fill: #1f6feb } .peer { fill: #59636e } path { stroke: #e6edf3 }
}
</style>`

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
    y += LINE + MARGIN
    parts.push(`<text x="${MARGIN}" y="${y}" font-weight="bold">${en}</text>`)
    const bars = productNames.flatMap((product) => {
      const candidate = candidates[product]
      return candidate === undefined ? [] : [{ product, ...figureOf(results, source, candidate) }]
    })
    const scale = BAR_WIDTH / Math.max(1, ...bars.map(({ max }) => max))
    for (const one of bars) {
      y += LINE
      parts.push(bar(one.product, one, scale, y))
    }
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" role="img" width="${WIDTH}" height="${y + LINE}" viewBox="0 0 ${WIDTH} ${y + LINE}">`,
    '<title>Throughput by workload</title>',
    STYLE,
    '<rect class="page" width="100%" height="100%" rx="6"/>',
    ...parts,
    '</svg>\n',
  ].join('\n')
}
