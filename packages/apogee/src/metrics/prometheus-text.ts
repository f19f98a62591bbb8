import { assert, type MetricSample } from '@apogee/base'
import { type Clock, TimeSlices } from '@apogee/env'
import { FAMILY_OF_SAMPLE } from './catalogue.ts'
import type { MetricFamily } from './metric-family.ts'

type Labels = MetricSample['labels']

/** Text leaves the JavaScript heap in chunks of this many characters, so that the garbage collector need not copy it. */
const CHUNK_SIZE = 32 * 1024

/**
 * Formats samples in the Prometheus text format (version 0.0.4), in slices between which the event loop runs. Families
 * stand in the order of their first samples. Each series also gets those of the `added` labels that it does not have.
 */
export async function prometheusText(
  samples: Iterable<MetricSample>,
  clock: Clock,
  added: Labels = {},
): Promise<Buffer[]> {
  const slices = new TimeSlices(clock)
  const texts = new Map<MetricFamily, { chunks: Buffer[]; rest: string }>()
  let last: { labels: Labels; text: string } | undefined
  for (const { labels, name, type, value } of samples) {
    const family = FAMILY_OF_SAMPLE.get(name)
    assert(family?.type === type, 'a metric that is missing from the catalog', name)
    let text = texts.get(family)
    if (text === undefined) {
      const rest = `# HELP ${family.name} ${family.help}\n# TYPE ${family.name} ${type}\n`
      text = { chunks: [], rest }
      texts.set(family, text)
    }
    if (labels !== last?.labels) last = { labels, text: labelText(labels, added) }
    text.rest += `${name}${last.text} ${value}\n`
    if (text.rest.length >= CHUNK_SIZE) {
      text.chunks.push(Buffer.from(text.rest))
      text.rest = ''
    }
    if (slices.isOver()) await slices.next()
  }
  return [...texts.values()].flatMap(({ chunks, rest }) => [...chunks, Buffer.from(rest)])
}

function labelText(labels: Labels, added: Labels): string {
  // Unlike `+=`, `join` gives a flat string, which is quick to copy into several lines.
  const pairs: string[] = []
  for (const name in labels) pairs.push(`${name}="${escaped(labels[name]!)}"`)
  for (const name in added) {
    if (Object.hasOwn(labels, name)) continue
    pairs.push(`${name}="${escaped(added[name]!)}"`)
  }
  return pairs.length === 0 ? '' : `{${pairs.join(',')}}`
}

const SPECIAL = /[\\"\n]/

function escaped(value: string): string {
  if (!SPECIAL.test(value)) return value
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}
