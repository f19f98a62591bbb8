// Formats samples of a server's resource use, and compares those after the warm-up with those at the end.

/** Sizes are in bytes. `code` is the part of `heap` that holds bytecode and compiled code. */
export type Usage = Readonly<
  Record<'heap' | 'code' | 'external' | 'rss' | 'descriptors' | 'metadata', number>
>

export interface Growth {
  readonly first: Usage
  readonly last: Usage
  readonly heapPercent: number
  /** The percentage points of `heapPercent` that are due to code. */
  readonly codePercent: number
  /** The growth of the heap without code, relative to its own size. */
  readonly dataPercent: number
}

const MIB = 1 << 20
const COLUMNS: readonly { field: keyof Usage; title: string; unit: number; digits: number }[] = [
  { field: 'heap', title: 'heap MiB', unit: MIB, digits: 2 },
  { field: 'code', title: 'code MiB', unit: MIB, digits: 2 },
  { field: 'external', title: 'external MiB', unit: MIB, digits: 1 },
  { field: 'rss', title: 'RSS MiB', unit: MIB, digits: 0 },
  { field: 'descriptors', title: 'descriptors', unit: 1, digits: 0 },
  { field: 'metadata', title: 'metadata KiB', unit: 1024, digits: 1 },
]

export const HEADER: string = row(
  'server',
  COLUMNS.map(({ title }) => title),
)

export function formatUsage(label: string, usage: Usage): string {
  return row(
    label,
    COLUMNS.map(({ digits, field, unit }) => (usage[field] / unit).toFixed(digits)),
  )
}

/** Compares the medians of the first and the last quarter of the samples. Returns null if there are too few. */
export function growthOf(samples: readonly Usage[]): Growth | null {
  if (samples.length < 2) return null
  const size = Math.ceil(samples.length / 4)
  const first = medians(samples.slice(0, size))
  const last = medians(samples.slice(-size))
  const percent = (field: keyof Usage): number => (100 * (last[field] - first[field])) / first.heap
  const dataPercent = 100 * ((last.heap - last.code) / (first.heap - first.code) - 1)
  return { first, last, heapPercent: percent('heap'), codePercent: percent('code'), dataPercent }
}

function medians(samples: readonly Usage[]): Usage {
  const result = { ...samples[0]! }
  for (const { field } of COLUMNS) {
    const sorted = samples.map((sample) => sample[field]).toSorted((a, b) => a - b)
    result[field] = sorted[Math.floor(sorted.length / 2)]!
  }
  return result
}

function row(label: string, cells: readonly string[]): string {
  return label.padEnd(22) + cells.map((cell) => cell.padStart(14)).join('')
}
