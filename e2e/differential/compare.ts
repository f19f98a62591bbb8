// Compares the observations of one program on all servers with the table of differences.
import type { Observations } from '../programs/driver.ts'

/** The commits of the earlier releases that are compared. */
export const RELEASES = {
  '0.6.0': '86bc4c90',
  '0.7.0': 'b8edac1d',
  '0.8.0': '4a54408d',
  '0.9.0': 'd9c2e997',
} as const
export const FIXED_SERVERS = ['apache', '0.6.0', '0.7.0', '0.8.0', '0.9.0'] as const
export type FixedServer = (typeof FIXED_SERVERS)[number]
export type Server = FixedServer | 'checkout'

/** The value on the checkout, and on each server that differs from it. */
export type Values = { readonly checkout: string } & { readonly [server in FixedServer]?: string }

export interface Difference {
  readonly title: string
  /** Markdown, with links relative to docs/reference. */
  readonly reason: string
  /** The keys have the form `LIBRARY PROGRAM: OBSERVATION`. */
  readonly observed: Readonly<Record<string, Values>>
}

/** The value of an observation that a program did not make. */
const ABSENT = 'absent'

export function observedDifferences(
  title: string,
  results: Readonly<Record<Server, Observations>>,
): Record<string, Values> {
  const differences: Record<string, Values> = {}
  for (const name of new Set(Object.values(results).flatMap(Object.keys))) {
    const valueOn = (server: Server): string => results[server][name] ?? ABSENT
    const checkout = valueOn('checkout')
    const others = FIXED_SERVERS.filter((server) => valueOn(server) !== checkout)
    if (others.length === 0) continue
    const values = Object.fromEntries(others.map((server) => [server, valueOn(server)]))
    differences[`${title}: ${name}`] = { checkout, ...values }
  }
  return differences
}

export function listedDifferences(
  title: string,
  table: readonly Difference[],
): Record<string, Values> {
  const rows = table.flatMap(({ observed }) => Object.entries(observed))
  return Object.fromEntries(rows.filter(([key]) => key.startsWith(`${title}: `)))
}
