// Draws the end-to-end latency of a single server against the send rate, with one panel for each scenario.
import type { ScenarioResult } from '../report/result.ts'
import { rounded } from './markdown.ts'
import { figureOf, hasFailed, samplesOf } from './results.ts'
import { LINE, MARGIN, svg } from './svg.ts'
import { PRODUCTS } from './workloads.ts'

const SCENARIOS = ['latency', 'peer-latency']
const SERIES = [
  { product: 'apogee', color: '#4493f8', dashes: 'none' },
  { product: 'apache', color: '#db6d28', dashes: '8 4' },
  { product: 'nats', color: '#2da44e', dashes: '2 3' },
  { product: 'kafka', color: '#a371f7', dashes: '8 3 2 3' },
] as const
const LEFT = 80
const RIGHT = 570
const PLOT_HEIGHT = 180
const PANEL_HEIGHT = PLOT_HEIGHT + 3 * LINE

interface Point {
  rate: number
  p99Ms: number
  hasLosses: boolean
}

type Curve = (typeof SERIES)[number] & { points: Point[] }

function curvesOf(results: readonly ScenarioResult[], scenario: string): Curve[] {
  return SERIES.flatMap((series) => {
    const all = samplesOf(results, scenario, series.product).map(({ shape }) => shape)
    const shapes = new Set(all.filter((shape) => shape.startsWith('fixed')))
    if (shapes.size === 0 || hasFailed(results, scenario, series.product)) return []
    const points = [...shapes].map((shape) => {
      const of = (value: string) => figureOf(results, [scenario, shape, value], series.product)
      const hasLosses = of('failed').max + of('missing').max > 0
      return { rate: of('rate').median, p99Ms: of('p99Ms').median, hasLosses }
    })
    return [{ ...series, points: points.toSorted((a, b) => a.rate - b.rate) }]
  })
}

function panel(curves: readonly Curve[], top: number): string[] {
  const all = curves.flatMap(({ points }) => points)
  const rates = new Set(all.map(({ rate }) => rate))
  const powers = all.map(({ p99Ms }) => Math.log10(p99Ms))
  const low = Math.floor(Math.min(...powers))
  const high = Math.floor(Math.max(...powers)) + 1
  const bottom = top + PLOT_HEIGHT
  const x = (rate: number): number =>
    LEFT + Math.round(((RIGHT - LEFT) * rate) / Math.max(...rates))
  const y = (ms: number): number =>
    bottom - Math.round((PLOT_HEIGHT * (Math.log10(ms) - low)) / (high - low))
  const parts = [...rates].map(
    (rate) =>
      `<text x="${x(rate)}" y="${bottom + LINE}" text-anchor="middle">${rounded(rate)}/s</text>`,
  )
  for (let power = low; power <= high; power++) {
    const ms = 10 ** power
    parts.push(
      `<path d="M${LEFT} ${y(ms)}H${RIGHT}" opacity="0.2"/>`,
      `<text x="${LEFT - 8}" y="${y(ms) + 4}" text-anchor="end">${rounded(ms)} ms</text>`,
    )
  }
  for (const [index, { product, color, dashes, points }] of curves.entries()) {
    const stroke = `stroke="${color}" stroke-width="2"`
    const line = (corners: string): string =>
      `<polyline points="${corners}" fill="none" ${stroke} stroke-dasharray="${dashes}"/>`
    const legendY = top + index * LINE
    parts.push(
      line(points.map(({ rate, p99Ms }) => `${x(rate)},${y(p99Ms)}`).join(' ')),
      line(`${RIGHT + 20},${legendY} ${RIGHT + 50},${legendY}`),
      `<text x="${RIGHT + 56}" y="${legendY + 4}">${PRODUCTS[product]}</text>`,
    )
    for (const { rate, p99Ms, hasLosses } of points) {
      const fill = hasLosses ? 'class="page"' : `fill="${color}"`
      parts.push(`<circle cx="${x(rate)}" cy="${y(p99Ms)}" r="4" ${fill} ${stroke}/>`)
    }
  }
  return parts
}

/** Returns an empty string if neither scenario has a result. */
export function latencyChart(results: readonly ScenarioResult[]): string {
  const panels = SCENARIOS.map((name) => curvesOf(results, name)).filter((one) => one.length > 0)
  if (panels.length === 0) return ''
  const caption =
    'End-to-end p99 latency by send rate, single server. A hollow point had failed or missing messages.'
  return svg('Latency by send rate', 2 * LINE + panels.length * PANEL_HEIGHT, [
    `<text x="${MARGIN}" y="${MARGIN + LINE / 2}">${caption}</text>`,
    ...panels.flatMap((curves, index) => panel(curves, 3 * LINE + index * PANEL_HEIGHT)),
  ])
}
