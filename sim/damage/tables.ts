// Reads a broker's tables through its client port.
import { RequestCode } from '@apogee/protocol'
import { requestOf } from '../combinations/link.ts'
import { isDirect, type Ledger } from './ledger.ts'
import { type Session, USER } from './session.ts'
import type { Member } from './site.ts'
import { COMMITTER, DELETED_TOPIC, FILLER } from './workload.ts'

/** Returns the topics, groups, offsets and users as text, by `TABLE NAME`. */
export async function readTables(
  session: Session,
  { streams }: Ledger,
  member: Member,
): Promise<Map<string, string>> {
  const entries = new Map([[`topic ${DELETED_TOPIC}`, 'absent']])
  const readAll = async (table: string, code: number, field: string): Promise<void> => {
    const { body } = await session.call(member, { code })
    const rows = (JSON.parse(body.toString()) as Record<string, object>)[field]!
    for (const [name, row] of Object.entries(rows))
      entries.set(`${table} ${name}`, JSON.stringify(row))
  }
  const readOne = async (name: string, code: number, header: object): Promise<void> => {
    const asUser = name.startsWith('password')
    const response = await session.ask(member, requestOf(code, header), { asUser })
    const value = response.fields.get('offset') ?? response.body.toString()
    entries.set(name, `${response.code} ${value}`)
  }
  const offsetOf = (topic: string): object => {
    return { consumerGroup: COMMITTER, topic, queueId: 0, setZeroIfNotFound: false }
  }
  await Promise.all([
    readAll('topic', RequestCode.GET_ALL_TOPIC_CONFIG, 'topicConfigTable'),
    readAll('group', RequestCode.GET_ALL_SUBSCRIPTIONGROUP_CONFIG, 'subscriptionGroupTable'),
    readOne(`user ${USER}`, RequestCode.AUTH_GET_USER, { username: USER }),
    readOne(`rules ${USER}`, RequestCode.AUTH_GET_ACL, { subject: `User:${USER}` }),
    readOne(`password ${USER}`, RequestCode.GET_MAX_OFFSET, { topic: FILLER.topic, queueId: 1 }),
    ...streams
      .filter(isDirect)
      .map(({ topic }) =>
        readOne(`offset ${topic}`, RequestCode.QUERY_CONSUMER_OFFSET, offsetOf(topic)),
      ),
  ])
  return entries
}

/** Describes each entry of `before` that has changed. Brokers add entries by themselves, so new ones do not count. */
export function changedEntries(
  before: ReadonlyMap<string, string>,
  now: ReadonlyMap<string, string>,
): { name: string; text: string }[] {
  return [...before]
    .filter(([key, value]) => now.get(key) !== value)
    .map(([key, value]) => ({
      name: key.slice(key.indexOf(' ') + 1),
      text: `${key} was ${value}, and is ${now.get(key) ?? 'absent'}`,
    }))
}
