import { deepEqual } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { DIFFERENCES } from './differences.ts'
import { type Outcomes, REFUSED } from './sweep.ts'
import { VALID } from './variants.ts'

export const RECORDED_FILE: URL = new URL('apache-5.5.0.json', import.meta.url)

export function recordedOutcomes(): Outcomes {
  return JSON.parse(readFileSync(RECORDED_FILE, 'utf8')) as Outcomes
}

/** Apogee may accept what Apache refuses. Every other difference must be listed, and every listed one must occur. */
export function assertListed(apache: Outcomes, apogee: Outcomes): void {
  deepEqual(Object.keys(apogee).toSorted(), Object.keys(apache).toSorted())
  const listed = new Set(
    DIFFERENCES.flatMap(({ variants }) =>
      Object.entries(variants).flatMap(([sample, titles]) =>
        titles.map((one) => `${sample}: ${one}`),
      ),
    ),
  )
  const unlisted: string[] = []
  for (const [sample, theirs] of Object.entries(apache)) {
    const ours = apogee[sample]!
    for (const variant of Object.keys({ ...theirs, ...ours })) {
      const expected = theirs[variant] ?? theirs[VALID]
      const actual = ours[variant] ?? ours[VALID]
      if (expected === REFUSED || expected === actual) continue
      const title = `${sample}: ${variant}`
      if (!listed.delete(title)) unlisted.push(`${title}: Apache ${expected}, Apogee ${actual}`)
    }
  }
  deepEqual({ unlisted, outdated: [...listed] }, { unlisted: [], outdated: [] })
}
