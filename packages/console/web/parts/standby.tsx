// The other site and the link to it, in the diagram of a broker name. Only this site's brokers are queried.

import type { Row } from '../lib/api.ts'
import { formatNumber, formatSpan, formatTime } from '../lib/format.ts'
import { t } from '../lib/i18n.ts'
import { isReady, linkReports, type Site } from '../lib/sites.ts'
import { Badge, Facts } from './frame.tsx'

type Replica = Row<'cluster.replicas'>
type Fact = readonly [string, string]

function lagFacts({ lag }: Pick<Site, 'lag'>): Fact[] {
  const messages = lag?.messages ?? null
  return [
    [t('Standby lag'), lag === null ? t('unknown') : formatLag(lag.ms)],
    [
      t('Unreplicated messages'),
      messages === null ? t('unknown') : `${lag?.isEstimate ? '≈ ' : ''}${formatNumber(messages)}`,
    ],
  ]
}

function formatLag(ms: number): string {
  return ms < 120_000 ? t('{seconds} s', { seconds: (ms / 1000).toFixed(1) }) : formatSpan(ms)
}

export function standbyFacts({ name, site }: Replica): Fact[] {
  if (site?.role !== 'standby') return []
  const last = site.lastMessageMs > 0 ? formatTime(site.lastMessageMs) : '–'
  return [...lagFacts(site), [t('Last message'), last], [t('Name in commands'), name]]
}

export function Readiness({ members }: { members: readonly Replica[] }) {
  if (!members.some(({ role, site }) => site || role === 'STANDBY')) return null
  const ready = isReady(members)
  if (ready === null) return <Badge>{t('Standby readiness unknown')}</Badge>
  return (
    <Badge tone={ready ? 'good' : 'bad'}>{t(ready ? 'Standby ready' : 'Standby not ready')}</Badge>
  )
}

/** The arrow points at the standby. `isReplicating` is null if no broker can tell. */
export function StandbyLink({ isReplicating }: { isReplicating: boolean | null }) {
  const text =
    isReplicating === null ? 'unknown' : isReplicating ? 'replicating' : 'not replicating'
  return (
    <div class={isReplicating ? 'link copy' : 'link copy broken'}>
      <Badge tone={isReplicating === null ? 'plain' : isReplicating ? 'good' : 'bad'}>
        {t(text)}
      </Badge>
    </div>
  )
}

function OtherSite(props: { title: string; members: readonly Replica[]; facts: readonly Fact[] }) {
  const { facts, members, title } = props
  const lists = new Set(members.flatMap(({ site }) => site?.otherSites ?? []))
  return (
    <div class="node plain remote">
      <div class="node-head">
        <h3>{title}</h3>
        <Badge>{t('Other site')}</Badge>
      </div>
      <Facts facts={[[t('NameServers'), [...lists].join(', ') || t('unknown')], ...facts]} />
    </div>
  )
}

/** The primary site, as the standbys of one broker name see it. */
export function PrimarySite({ members }: { members: readonly Replica[] }) {
  const sources = new Set(members.flatMap(({ site }) => site?.source ?? []))
  const facts = [[t('Copied from'), [...sources].join(', ') || t('no connection')] as const]
  return <OtherSite title={t('Primary site')} members={members} facts={facts} />
}

/** The standby site and its link, as the master of one broker name sees them. */
export function StandbySite({ members }: { members: readonly Replica[] }) {
  const master = linkReports(members).find(({ role }) => role === 'primary')
  const standbys = master?.standbys ?? []
  const addresses = standbys.map(({ address, isConnected }) =>
    isConnected ? address : t('{address} (disconnected)', { address }),
  )
  const facts = [
    [t('Standbys'), addresses.join(', ') || t('unknown')] as const,
    ...lagFacts(master ?? { lag: null }),
  ]
  return (
    <>
      <StandbyLink
        isReplicating={master ? standbys.some(({ isConnected }) => isConnected) : null}
      />
      <OtherSite title={t('Standby site')} members={members} facts={facts} />
    </>
  )
}
