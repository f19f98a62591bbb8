// The address forms of ACL 1.0: `10.0.0.1`, `10.0.0.{1,2}`, `10.0.0.1-50`, `10.0.*.*`, `*`, the like for IPv6, and lists
// of these with commas.

import { parseIpAddress } from '@apogee/base'

type Range = readonly [first: number, last: number]

/** The values that each group of an address may have: four groups for IPv4, eight for IPv6, none for any address. */
export type AddressPattern = readonly (readonly Range[])[]

const IPV4 = { separator: '.', groups: 4, digits: /^\d{1,3}$/, radix: 10, max: 0xff }
const IPV6 = { separator: ':', groups: 8, digits: /^[\da-f]{1,4}$/i, radix: 16, max: 0xffff }
type Family = typeof IPV4

const EVERYBODY: ReadonlySet<string> = new Set(['*', '*.*.*.*', '*:*:*:*:*:*:*:*'])

/** Reads an entry of a white list. Returns null when a part of it has none of the forms. */
export function parseAddressPatterns(text: string): AddressPattern[] | null {
  const parts = text.split(/,(?![^{]*\})/).map((part) => part.trim())
  const patterns = parts.filter((part) => part !== '').map(patternOf)
  return patterns.every((pattern) => pattern !== null) ? patterns : null
}

/** Whether one of the patterns matches an address of four or sixteen bytes. */
export function matchesAddress(patterns: readonly AddressPattern[], host: Uint8Array): boolean {
  for (const pattern of patterns) if (matches(pattern, host)) return true
  return false
}

function matches(pattern: AddressPattern, host: Uint8Array): boolean {
  if (pattern.length === 0) return true
  if (host.length !== (pattern.length === IPV4.groups ? 4 : 16)) return false
  for (let i = 0; i < pattern.length; i++) {
    const value = host.length === 4 ? host[i]! : (host[2 * i]! << 8) | host[2 * i + 1]!
    if (!isIn(pattern[i]!, value)) return false
  }
  return true
}

function isIn(ranges: readonly Range[], value: number): boolean {
  for (const range of ranges) if (value >= range[0] && value <= range[1]) return true
  return false
}

function patternOf(text: string): AddressPattern | null {
  if (EVERYBODY.has(text)) return []
  const exact = parseIpAddress(text)
  if (exact?.length === 4) return [...exact].map((byte) => [[byte, byte]])
  const family = text.includes(':') ? IPV6 : IPV4
  const groups = groupsOf(text, family).map((group) => rangesOf(group, family))
  const isWhole = groups.length === family.groups && groups.every((one) => one !== null)
  return isWhole ? groups : null
}

/** Fills in the zeros of `::`, and the groups that are left out behind a `*`. */
function groupsOf(text: string, { groups, separator }: Family): string[] {
  const halves = text.split('::').map((half) => (half === '' ? [] : half.split(separator)))
  if (halves.length > 2) return []
  const [head = [], tail] = halves
  const missing = Math.max(0, groups - head.length - (tail?.length ?? 0))
  if (tail !== undefined) return [...head, ...new Array<string>(missing).fill('0'), ...tail]
  return head.at(-1) === '*' ? [...head, ...new Array<string>(missing).fill('*')] : head
}

function rangesOf(group: string, { digits, max, radix }: Family): Range[] | null {
  if (group === '*') return [[0, max]]
  const numberOf = (text: string): number =>
    digits.test(text.trim()) ? Number.parseInt(text, radix) : Number.NaN
  const ranges = (/^\{(.*)\}$/.exec(group)?.[1]?.split(',') ?? [group]).map((item): Range => {
    const dash = item.indexOf('-')
    return [numberOf(dash < 0 ? item : item.slice(0, dash)), numberOf(item.slice(dash + 1))]
  })
  return ranges.every(([first, last]) => first <= last && last <= max) ? ranges : null
}
