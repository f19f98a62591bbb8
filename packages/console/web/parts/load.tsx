// The load on a broker's disk and on the links to its replicas.

import type { Row } from '../lib/api.ts'
import { brokerTitle, formatBytes, formatNumber } from '../lib/format.ts'
import { type Text, t } from '../lib/i18n.ts'
import { href } from '../lib/route.ts'
import { Badge } from './frame.tsx'
import { Notice } from './notices.tsx'

type Replica = Row<'cluster.replicas'>
type Load = NonNullable<Replica['load']>

const PURPOSES: Readonly<Record<string, Text>> = {
  consume: 'Consumers',
  query: 'Queries',
  internal: 'Internal work',
  replica: 'Replication',
  backup: 'Backups',
  scrub: 'Scrub',
  repair: 'Repairs',
}

const formatRate = (bytesPerSecond: number): string => `${formatBytes(bytesPerSecond)}/s`
const formatMs = (ms: number): string => t('{n} ms', { n: formatNumber(ms) })

/** Returns the row for a broker's card. Brokers that do not report their load have none. */
export function loadFacts({ load }: Replica) {
  if (load === undefined) return []
  const total = load.disk.purposes.reduce((sum, { bytesPerSecond }) => sum + bytesPerSecond, 0)
  const { isSaturated, slowsSends } = load.disk
  const reads = (
    <span class="words">
      {formatRate(total)}
      {slowsSends && <Badge tone="warning">{t('delays sends')}</Badge>}
      {isSaturated && !slowsSends && <Badge tone="info">{t('saturated')}</Badge>}
    </span>
  )
  return [[t('Disk reads'), reads]] as const
}

export function LoadNotices({ replica: { load, name } }: { replica: Replica }) {
  if (load === undefined) return null
  const { disk, links } = load
  return (
    <>
      {(disk.isSaturated || disk.slowsSends) && <DiskNotice disk={disk} name={name} />}
      {links.map(
        (link) => link.isSaturated && <LinkNotice key={link.replica} link={link} name={name} />,
      )}
    </>
  )
}

function DiskNotice({ disk, name }: { disk: Load['disk']; name: string }) {
  const { groups, limitBytesPerSecond: limit, purposes, slowsSends, syncMs, usualSyncMs } = disk
  const title = slowsSends
    ? 'The disk of {name} delays sends'
    : 'The disk of {name} is saturated by reads'
  return (
    <Notice tone={slowsSends ? 'warning' : 'info'} title={t(title, { name })}>
      <p>
        {slowsSends
          ? t('A sync takes {now} (without background reads: {usual}).', {
              now: formatMs(syncMs),
              usual: usualSyncMs > 0 ? formatMs(usualSyncMs) : t('unknown'),
            })
          : t('Sends are not affected.')}
      </p>
      {purposes.length > 0 && <p>{t('Reads by purpose:')}</p>}
      <ul>
        {purposes.map(({ bytesPerSecond, name: purpose }) => (
          <li key={purpose}>
            {`${PURPOSES[purpose] === undefined ? purpose : t(PURPOSES[purpose])} · ${formatRate(bytesPerSecond)}`}
          </li>
        ))}
      </ul>
      {groups.length > 0 && <Groups groups={groups} />}
      {limit !== undefined && (
        <p>{t('Background reads are limited to {rate}.', { rate: formatRate(limit) })}</p>
      )}
      {slowsSends && (
        <p>{t("Check the volume's IOPS and bandwidth limits, and other programs that use it.")}</p>
      )}
    </Notice>
  )
}

function Groups({ groups }: { groups: Load['disk']['groups'] }) {
  return (
    <>
      <p>{t('Groups that read most:')}</p>
      <ul>
        {groups.map(({ bytesPerSecond, name }, at) => (
          <li key={at}>
            {name === '*' ? name : <a href={href(['groups', name])}>{name}</a>}
            {` · ${formatRate(bytesPerSecond)}`}
          </li>
        ))}
      </ul>
    </>
  )
}

function LinkNotice({ link, name }: { link: Load['links'][number]; name: string }) {
  const { backlogBytes, bytesPerSecond, delayMs, replica, roundTripMs, slowsSends } = link
  return (
    <Notice
      tone={slowsSends ? 'warning' : 'info'}
      title={t('The link from {name} to {replica} is saturated', {
        name,
        replica: brokerTitle(replica),
      })}
    >
      <p>
        {t('{rate}, with {delay} of queueing on a round trip of {trip}; {size} behind.', {
          rate: formatRate(bytesPerSecond),
          delay: formatMs(delayMs),
          trip: formatMs(roundTripMs),
          size: formatBytes(backlogBytes),
        })}
      </p>
      <p>
        {t(
          slowsSends
            ? 'Sends wait for this link. Add bandwidth, or reduce the traffic.'
            : 'Sends do not wait for this replica.',
        )}
      </p>
    </Notice>
  )
}
