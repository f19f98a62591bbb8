import { t } from './i18n.ts'
import { withStandbyNames } from './server-text.ts'
import { state } from './state.ts'

export function formatNumber(value: number): string {
  return value.toLocaleString('en-US', { maximumFractionDigits: Math.abs(value) < 100 ? 1 : 0 })
}

export function formatCompact(value: number): string {
  return value.toLocaleString('en-US', { notation: 'compact', maximumSignificantDigits: 3 })
}

export function formatPercent(ratio: number): string {
  return `${Math.round(ratio * 100)} %`
}

export function formatBytes(bytes: number): string {
  const power = Math.min(4, Math.floor(Math.log2(Math.max(1, bytes)) / 10))
  return `${formatNumber(bytes / 1024 ** power)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][power]}`
}

export function formatSpan(ms: number): string {
  if (ms < 1000) return t('{n} ms', { n: Math.round(ms) })
  if (ms < 120_000) return t('{n} s', { n: formatNumber(ms / 1000) })
  if (ms < 7_200_000) return t('{n} min', { n: Math.round(ms / 60_000) })
  return ms < 172_800_000
    ? t('{n} h', { n: Math.round(ms / 3_600_000) })
    : t('{n} days', { n: Math.round(ms / 86_400_000) })
}

/** Returns the name under which the pages show a broker. */
export function brokerTitle(name: string): string {
  return withStandbyNames(name, t('standby'))
}

function offsetMinutes(ms: number): number {
  return state.preferences.zone === 'utc' ? 0 : -new Date(ms).getTimezoneOffset()
}

/** Returns the chosen zone at a time, as in UTC+5:30. */
export function zoneAt(ms: number = Date.now()): string {
  const offset = offsetMinutes(ms)
  if (offset === 0) return 'UTC'
  const minutes = Math.abs(offset) % 60
  const hours = Math.floor(Math.abs(offset) / 60)
  return `UTC${offset > 0 ? '+' : '−'}${hours}${minutes === 0 ? '' : `:${String(minutes).padStart(2, '0')}`}`
}

/** Returns a time in the chosen zone, as in 2030-01-31T23:59:59.999. A producer can send a time that is no date. */
export function wallTime(ms: number): string {
  const date = new Date(ms + offsetMinutes(ms) * 60_000)
  return Number.isNaN(date.getTime()) ? String(ms) : date.toISOString().slice(0, -1)
}

export function formatTime(ms: number): string {
  return `${wallTime(ms)
    .replace('T', ' ')
    .replace(/\.\d+$/, '')} ${zoneAt(ms)}`
}

/** Reads the value of a field for a date and a time, in the chosen zone. */
export function parseTime(text: string | undefined): number | undefined {
  const ms = text ? Date.parse(state.preferences.zone === 'utc' ? `${text}Z` : text) : Number.NaN
  return Number.isNaN(ms) ? undefined : Math.max(0, ms)
}

/** Returns the name of a version of RocketMQ by its ordinal, which is regular from 4.0.0 on. */
export function formatVersion(ordinal: number): string {
  const place = Math.floor((ordinal - 212) / 2)
  if (place < 0 || place >= 200) return `#${ordinal}`
  return `${4 + Math.floor(place / 100)}.${Math.floor(place / 10) % 10}.${place % 10}`
}
