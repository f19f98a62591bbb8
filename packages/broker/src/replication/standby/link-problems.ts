// The messages of a standby that is not replicating. Each states the problem and the action first, then the details.
import { shellWord } from '@apogee/base'
import type { SiteProblem } from '@apogee/protocol'
import type { SiteState } from './site-state.ts'

const TLS_FAILURE = /certificate|\bTLS\b|\bSSL\b/i
const TLS_ADVICE =
  "Check the TLS settings: each site must trust the other's certificates, and these must name the addresses that it uses"

/** `failures` are those of the other site's servers. */
export function unreachable(
  brokerName: string,
  site: string,
  failures: readonly string[],
): SiteProblem {
  const code = 'STANDBY_PRIMARY_UNREACHABLE'
  const fact = `no master of ${brokerName} responds at the site with the NameServers ${site}`
  const ofTls = failures.find((one) => TLS_FAILURE.test(one))
  if (ofTls !== undefined) return { code, message: `${fact}. ${TLS_ADVICE} (${ofTls})` }
  const more = failures.length > 1 ? `; ${failures.length - 1} more failed` : ''
  const details = failures.length === 0 ? '' : ` (${failures[0]}${more})`
  const advice =
    'If that site is lost, run `apogee standby switch --accept-loss`. Otherwise, check the link and standbyOf'
  return { code, message: `${fact}. ${advice}${details}` }
}

/** The primary has lost its role, for example with its volume. `otherSite` is set if the longest usable log is there. */
export function withoutPrimary(brokerName: string, otherSite: string | null): SiteProblem {
  const where = otherSite === null ? '' : ` -n ${shellWord(otherSite)}`
  const message = `${brokerName} is a standby at both sites. To promote the one with the most messages, run \`apogee standby switch --accept-loss${where}\``
  return { code: 'STANDBY_PRIMARY_UNREACHABLE', message }
}

export function connectionLost(address: string, { code, message }: SiteProblem): SiteProblem {
  const advice = TLS_FAILURE.test(message)
    ? TLS_ADVICE
    : 'Check the firewall, and haAllowedPeers at the primary site'
  return { code, message: `the replication port ${address} cannot be used: ${message}. ${advice}` }
}

export function diverged(
  brokerName: string,
  { formerStandbyOf, isSeeded }: Pick<SiteState, 'formerStandbyOf' | 'isSeeded'>,
): SiteProblem {
  const canBePromoted = isSeeded && formerStandbyOf === undefined
  const advice = [
    ...(canBePromoted
      ? [
          "To keep the standby's, stop the primary and run `apogee standby switch --accept-loss`. If its store was lost, start it with standbyOf.",
        ]
      : []),
    `To keep the primary's, run \`apogee broker resolve-divergence -b ${shellWord(brokerName)} --keep master\`.`,
    "The other side's messages are saved, and can be resent",
  ]
  const cause =
    formerStandbyOf === undefined
      ? "the standby has messages that the primary lacks, probably because the primary's store was lost or restored"
      : `the standby has messages that the primary lacks, and standbyOf was ${formerStandbyOf} before. If that is another cluster, stop the standby, move its store aside, and start it again. Continue only if it is this one`
  return { code: 'STANDBY_DIVERGED', message: `${cause}. ${advice.join(' ')}` }
}
