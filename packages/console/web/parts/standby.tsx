// The link to the other site, as a standby or its master sees it.

import type { Row } from '../lib/api.ts'
import { formatNumber, formatTime } from '../lib/format.ts'
import { t } from '../lib/i18n.ts'
import { problemSentence } from '../lib/sentence.ts'
import { Badge } from './frame.tsx'
import { Notice, Sentence } from './notices.tsx'

type Replica = Row<'cluster.replicas'>

export function standbyFacts({ site }: Replica): (readonly [string, string])[] {
  if (site === undefined || (site.role === 'primary' && !site.isMaster)) return []
  const { lag } = site
  const messages = lag?.messages ?? null
  return [
    [t('Other site'), site.otherSites.join(', ')],
    [
      t('Standby lag'),
      lag === null ? t('unknown') : t('{seconds} s', { seconds: (lag.ms / 1000).toFixed(1) }),
    ],
    [
      t('Unreplicated messages'),
      messages === null ? t('unknown') : `${lag?.isEstimate ? '≈ ' : ''}${formatNumber(messages)}`,
    ],
  ]
}

export function StandbyLink({ isReplicating }: { isReplicating: boolean }) {
  return (
    <div class={isReplicating ? 'link' : 'link broken'}>
      <Badge tone={isReplicating ? 'good' : 'bad'}>
        {t(isReplicating ? 'replicating' : 'not replicating')}
      </Badge>
    </div>
  )
}

export function StandbyNotice({ replica: { name, site } }: { replica: Replica }) {
  if (!site?.problem) return null
  return (
    <Notice tone="bad" title={t('{name} reports a problem between the sites', { name })}>
      <Sentence text={`${problemSentence(site.problem.message)} [${site.problem.code}]`} />
      {site.role === 'standby' && site.lastMessageMs > 0 && (
        <p>
          {t('Its last record was stored at {time}.', { time: formatTime(site.lastMessageMs) })}
        </p>
      )}
    </Notice>
  )
}
