// Writes the entries of docs/reference/logs.md.
import type { LogEvent } from './events.ts'

/** The title of each section, and the source files whose events it lists. The first match counts. */
const AREAS: readonly (readonly [title: string, paths: RegExp])[] = [
  ['Process, configuration and TLS', /^packages\/apogee\//],
  ['Connections', /^packages\/(?:remoting|env)\//],
  ['NameServer', /^packages\/namesrv\//],
  ['Store', /^packages\/store\//],
  ['Raft groups', /^packages\/raft\/|^packages\/(?:ha\/src|broker\/src\/replication)\/raft\//],
  ['Masters and slaves', /^packages\/(?:ha|broker\/src\/replication)\//],
  ['Broker', /^packages\/broker\//],
  ['gRPC clients and proxy', /^packages\/proxy\//],
  ['Client library', /^packages\//],
]

/** Returns the page: the hand-written `introduction`, then a section for each area. */
export function logsPage(introduction: string, events: readonly LogEvent[]): string {
  const byArea = Map.groupBy(events, ({ place }) => AREAS.find(([, paths]) => paths.test(place)))
  const sections = AREAS.flatMap((area) => {
    const sorted = (byArea.get(area) ?? []).toSorted((a, b) => (a.name < b.name ? -1 : 1))
    return [`## ${area[0]}`, ...sorted.map(entryOf)]
  })
  return `${[introduction.trimEnd(), ...sections].join('\n\n')}\n`
}

function entryOf({ advice, levels, name, sentences }: LogEvent): string {
  return [
    `### ${name}`,
    '',
    ...[...sentences].map((text) => `- Message: ${text.replaceAll('<', '&lt;')}`),
    `- Level: ${[...levels].sort().reverse().join(', ')}`,
    `- Action: ${advice}`,
  ].join('\n')
}
