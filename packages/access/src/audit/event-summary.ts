import { brokerLabel } from '@apogee/base'

type Details = Readonly<Record<string, unknown>>

/** Describes an event in one sentence. `server` is the name of the server that records it, such as `broker-a/n2`. */
export function eventSummary(server: string, event: unknown, details: Details): string | undefined {
  const broker = `${String(details['brokerName'])} at ${String(details['brokerAddr'])}`
  switch (event) {
    case 'server_started':
      if (details['previousStop'] === 'unknown') return `${server} started.`
      if (details['previousStop'] === 'clean') return `${server} started after a clean stop.`
      return `${server} started after a crash.`
    case 'server_stopped':
      return `${server} stopped.`
    case 'broker_registered':
      return `${broker} registered as ${details['brokerId'] === 0 ? 'the master' : 'a replica'}.`
    case 'broker_unregistered':
      return `${broker} unregistered.`
    case 'broker_connection_lost':
      return `${broker} lost its connection to the NameServer.`
    case 'broker_expired':
      return `${broker} stopped sending heartbeats to the NameServer.`
    case 'raft_role':
      return roleSummary(server, details)
    case 'raft_failed':
      return `${server} stopped replicating after an error, and must be restarted.`
    case 'master_admitted':
      return `${server} became the master.`
    case 'master_replaced':
      return `${server} cannot serve as the master, because another broker has its name.`
    case 'disk_full':
      return `${server} is low on disk space, and rejects new messages.`
    case 'disk_space_back':
      return `${server} has disk space again, and accepts messages.`
    case 'store_failed':
      return `${server} could not write its commit log, and must be restarted.`
    case 'sends_refused': {
      const counts = Object.entries(details).map(([code, count]) => `${String(count)} with ${code}`)
      return `${server} refused sends in the preceding minute: ${counts.join(', ')}.`
    }
    default:
      return undefined
  }
}

function roleSummary(server: string, { leader, reason, role, term }: Details): string {
  const inTerm = `in term ${String(term)}`
  if (role === 'leader') return `${server} became leader ${inTerm}.`
  if (role === 'candidate') return `${server} started an election ${inTerm}.`
  if (role === 'pre-candidate')
    return `${server} has no leader ${inTerm}, and proposed an election.`
  if (typeof leader !== 'string') return `${server} has no leader ${inTerm}: ${String(reason)}.`
  const brokerName = server.slice(0, server.lastIndexOf('/'))
  return `${server} follows ${brokerLabel(brokerName, 0, leader)} ${inTerm}.`
}
