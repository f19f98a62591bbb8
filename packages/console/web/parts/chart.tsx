import { useEffect, useRef, useState } from 'preact/hooks'
import uPlot from 'uplot'
import { formatCompact, formatNumber, formatPercent, wallTime, zoneAt } from '../lib/format.ts'
import { t } from '../lib/i18n.ts'
import { state } from '../lib/state.ts'
import { Figure } from './values.tsx'

type Values = readonly (number | null)[]

interface ChartProps {
  timesMs: readonly number[]
  series: readonly (readonly [label: string, values: Values])[]
  /** Whether the values are parts of 1. */
  isRatio?: boolean
}

/** These colours have enough contrast on both backgrounds. */
const COLOURS = [
  '#6366f1',
  '#0d9488',
  '#d97706',
  '#db2777',
  '#0284c7',
  '#65a30d',
  '#9333ea',
  '#dc2626',
]
const HEIGHT = 168
const SPAN_MIN_MS = 120_000
const SECOND = 1000
const TICKS_MS = [0.5, 1, 2, 5, 10, 15, 30, 60, 120, 240, 480, 720].map((n) => n * 60 * SECOND)

/** Lines over time. The legend has the values under the pointer, or else the latest ones. Unknown values are gaps. */
export function Chart({ isRatio = false, series, timesMs }: ChartProps) {
  const box = useRef<HTMLDivElement>(null)
  const plot = useRef<uPlot | null>(null)
  const [pointed, setPointed] = useState<number | null>(null)
  const data = [timesMs, ...series.map(([, values]) => values)] as unknown as uPlot.AlignedData
  const isDark = matchMedia('(prefers-color-scheme: dark)').matches
  useEffect(() => {
    const element = box.current!
    const made = new uPlot(optionsOf(element, series.length, isRatio, setPointed), data, element)
    plot.current = made
    const sizes = new ResizeObserver(() =>
      made.setSize({ width: element.clientWidth, height: HEIGHT }),
    )
    sizes.observe(element)
    return () => {
      sizes.disconnect()
      made.destroy()
    }
  }, [series.length, isRatio, isDark, state.preferences])
  useEffect(() => plot.current?.setData(data), [timesMs])
  const at = Math.min(pointed ?? timesMs.length, timesMs.length - 1)
  const since = t('Samples since {time}', {
    time: `${wallTime(timesMs[0] ?? 0).slice(11, 16)} ${zoneAt()}`,
  })
  return (
    <>
      <div class="chart" ref={box} role="img" aria-label={since} />
      <ul class="legend">
        {series.map(([label, values], index) => (
          <li key={label}>
            <i style={{ background: COLOURS[index % COLOURS.length] }} />
            {label}{' '}
            <b>
              <Figure value={values[at] ?? null} format={isRatio ? formatPercent : formatNumber} />
            </b>
          </li>
        ))}
        <li class="muted when">
          {pointed === null ? since : `${wallTime(timesMs[at]!).slice(11, 19)} ${zoneAt()}`}
        </li>
      </ul>
    </>
  )
}

function optionsOf(
  element: HTMLElement,
  count: number,
  isRatio: boolean,
  point: (at: number | null) => void,
): uPlot.Options {
  const { color: stroke, fontFamily } = getComputedStyle(element)
  const axis = {
    stroke,
    font: `11px ${fontFamily}`,
    ticks: { show: false },
    grid: { stroke: '#8883', width: 1 },
  }
  const lines = Array.from({ length: count }, (_, index): uPlot.Series => {
    const colour = COLOURS[index % COLOURS.length]!
    const area = count === 1 ? { fill: `${colour}22` } : {}
    return {
      stroke: colour,
      width: 2,
      ...area,
      points: { show: false, size: 5, fill: colour, filter: isolated },
    }
  })
  return {
    width: element.clientWidth,
    height: HEIGHT,
    // The last time label is centered on the right edge of the plot.
    padding: [10, 26, 0, 0],
    legend: { show: false },
    cursor: { y: false, drag: { x: false, y: false } },
    hooks: { setCursor: [({ cursor }) => point(cursor.idx ?? null)] },
    scales: {
      x: {
        time: false,
        range: ({ data: [times] }) => [
          Math.min(times[0]!, times[times.length - 1]! - SPAN_MIN_MS),
          times[times.length - 1]!,
        ],
      },
      y: { range: (_, _min, max) => [0, isRatio ? 1 : Math.max(4, (max ?? 0) * 1.1)] },
    },
    axes: [
      {
        ...axis,
        grid: { show: false },
        size: 26,
        space: 70,
        incrs: TICKS_MS,
        values: (_, ticks, _axis, _space, step) =>
          ticks.map((ms) => wallTime(ms).slice(11, step < 60 * SECOND ? 19 : 16)),
      },
      {
        ...axis,
        size: 48,
        values: (_, ticks) => ticks.map(isRatio ? formatPercent : formatCompact),
      },
    ],
    series: [{}, ...lines],
  }
}

/** Selects the values between two gaps, which no line would show. */
function isolated({ data }: uPlot, series: number): number[] {
  const values = [...data[series]!]
  return values.flatMap((value, at) =>
    value != null && values[at - 1] == null && values[at + 1] == null ? [at] : [],
  )
}

/** A small line for a row of a table. */
export function Spark({ values = [] }: { values: Values | undefined }) {
  const max = Math.max(1, ...values.map((value) => value ?? 0))
  const steps = values.map((value, at) => {
    if (value === null) return ''
    const point = `${(((at + 1) / values.length) * 92 + 2).toFixed(1)} ${(19 - (value / max) * 17).toFixed(1)}`
    return values[at - 1] == null ? `M${point}h0` : `L${point}`
  })
  return (
    <svg
      class="spark"
      viewBox="0 0 96 21"
      role="img"
      aria-label={t('Highest lag: {n}', { n: Math.max(0, ...values.map((value) => value ?? 0)) })}
    >
      <path d={steps.join('')} />
    </svg>
  )
}
