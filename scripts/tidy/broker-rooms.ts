// The folders of the broker, and which of them may import which.
import { type Checkout, isTest, resolveImport } from './checkout.ts'
import type { Finding } from './finding.ts'
import { isTestSupport, type Reach } from './reach.ts'

/**
 * The folders of packages/broker/src, lower ones first. A file imports only from its own folder and from lower ones. The
 * files beside the folders put the broker together and may import all of them.
 */
const BROKER_ROOMS: readonly string[] = [
  'config',
  'rights',
  'versions',
  'peers',
  'users',
  'stats',
  'topic',
  'subscription',
  'clients',
  'offset',
  'redelivery',
  'schedule',
  'timer',
  'persist',
  'position',
  'name-servers',
  'replication',
  'start',
  'handover',
  'limits',
  'delivery',
  'send',
  'pull',
  'pop',
  'transaction',
  'lag',
  'metrics',
  'admin',
  'dead-letters',
  'backup',
]

const SOURCES = 'packages/broker/src/'

/** Finds imports from a lower room of the broker to a higher one, type imports too. Tests may import everything. */
export function checkBrokerRooms(checkout: Checkout, reach: Reach): Finding[] {
  const findings: Finding[] = []
  for (const [path, facts] of checkout.facts) {
    if (!path.startsWith(SOURCES) || isTest(path) || isTestSupport(reach, path)) continue
    const from = roomOf(path)
    if (from !== null && !BROKER_ROOMS.includes(from)) {
      const message = `${from} is not in the table of scripts/tidy/broker-rooms.ts`
      findings.push({ rule: 'broker-room', path, line: 0, message })
      continue
    }
    for (const { line, specifier } of facts.imports) {
      const target = resolveImport(checkout, path, specifier)
      if (!target?.startsWith(SOURCES)) continue
      const to = roomOf(target)
      if (heightOf(to) <= heightOf(from)) continue
      const message = `${from} must not import ${to ?? specifier}, which is above it`
      findings.push({ rule: 'broker-room', path, line, message })
    }
  }
  return findings
}

/** Returns the folder of a broker's file, or null for the files beside the folders. */
function roomOf(path: string): string | null {
  const parts = path.slice(SOURCES.length).split('/')
  return parts.length === 1 ? null : parts[0]!
}

function heightOf(room: string | null): number {
  return room === null ? BROKER_ROOMS.length : BROKER_ROOMS.indexOf(room)
}
