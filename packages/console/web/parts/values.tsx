import { formatNumber, formatPercent, wallTime, zoneAt } from '../lib/format.ts'
import { t } from '../lib/i18n.ts'
import { href } from '../lib/route.ts'

export function Unknown() {
  return <span class="muted">{t('unknown')}</span>
}

/** A figure. It is `undefined` while it loads, and null when it is not known: neither is shown as 0. */
export function Figure({
  format = formatNumber,
  value,
}: {
  value: number | null | undefined
  format?: (value: number) => string
}) {
  if (value === undefined) return <span class="muted">…</span>
  return value === null ? <Unknown /> : format(value)
}

export function Lag({ isLagExact, lag }: { lag: number | null; isLagExact: boolean }) {
  if (lag === null || (!isLagExact && lag === 0)) return <Unknown />
  return isLagExact ? (
    formatNumber(lag)
  ) : (
    <span title={t('The actual lag may be higher.')}>≥ {formatNumber(lag)}</span>
  )
}

export function Time({ ms }: { ms: number }) {
  const [time, fraction] = wallTime(ms).replace('T', ' ').split('.')
  return (
    <span class="time">
      {time}
      <span class="muted">
        {fraction && `.${fraction}`} {zoneAt(ms)}
      </span>
    </span>
  )
}

export function Disk({ used }: { used: number | null }) {
  if (used === null) return <Unknown />
  return (
    <span class="disk">
      <span class={`bar ${used >= 0.9 ? 'bad' : used >= 0.75 ? 'warning' : 'info'}`}>
        <span style={{ width: `${Math.min(1, used) * 100}%` }} />
      </span>
      {formatPercent(used)}
    </span>
  )
}

/** A text that may end in an ellipsis. Its tooltip has all of it. */
export function Clip({ text }: { text: string | undefined }) {
  if (!text) return null
  return (
    <span class="clip" title={text}>
      {text}
    </span>
  )
}

export function TopicLink({ topic }: { topic: string }) {
  return <a href={href(['topics', topic])}>{topic}</a>
}

export function GroupLink({ group }: { group: string }) {
  return <a href={href(['groups', group])}>{group}</a>
}
