// Diagnoses heartbeats from which the broker cannot register the consumers that their client meant.
import { isMalformed } from '@apogee/base'
import { FieldNames } from './field-names.ts'
import { HeartbeatData } from './heartbeat.ts'
import { parseFastjson } from './json-reader.ts'
import { JsonMap } from './json-value.ts'

const LISTS = new FieldNames(['consumerDataSet', 'producerDataSet'])
const GROUP_FIELD = /group(?:_?name)?"\s*:\s*"([^"]{1,255})"/gi
const KEY_LENGTH_SHOWN = 40

/** Returns what is missing from a heartbeat that was decoded from `bytes`, or null. A ping without groups is valid. */
export function heartbeatProblem(data: HeartbeatData, bytes: Uint8Array): string | null {
  for (const { groupName, subscriptionDataSet } of data.consumerDataSet) {
    if (data.clientID === '') return 'clientID is missing'
    if (groupName === '') return 'a consumer has no groupName'
    if (subscriptionDataSet.some(({ topic }) => topic === '')) return 'a subscription has no topic'
  }
  if (data.consumerDataSet.length > 0) return null
  const json = parseFastjson(bytes)
  if (!(json instanceof JsonMap)) return null
  // `decodeBody` ignores capitalized keys if one of their values is invalid.
  const meant = HeartbeatData.decode(json, '$')
  if (isMalformed(meant)) return meant.detail
  for (const [key, value] of json.fields) {
    const hasEntries = Array.isArray(value) ? value.length > 0 : value instanceof JsonMap
    if (hasEntries && LISTS.nameOf(key) === undefined)
      return `expected consumerDataSet, but found ${key.slice(0, KEY_LENGTH_SHOWN)}`
  }
  return null
}

/** Finds group names in a body of unknown structure, which need not be valid JSON. */
export function groupsMentionedIn(bytes: Buffer): string[] {
  // A copy, because a slice would keep the whole text in memory.
  return [...bytes.toString().matchAll(GROUP_FIELD)].map(([, name]) =>
    Buffer.from(name!).toString(),
  )
}
