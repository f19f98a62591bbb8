import type { Steps } from '@apogee/base'
import type { Answer } from '@apogee/remoting'
import type { DeletedTopics } from './deleted-topics.ts'
import type { TopicConfigManager } from './topic-config-manager.ts'

// A slave compares its topics with the master's table (request code 21). When a topic was deleted and made again since the
// last comparison, the table looks unchanged. So an Apogee master also tells where its log ended at such deletions.

/** Request: the end of the master's log at the slave's last comparison; 0 for none. Apache ignores the field. */
export const DELETED_SINCE_FIELD = 'deletedSince'
/** Response: existing topics deleted since then, with the end of the log at the deletion: `orders=4096;jobs=8192`. */
const DELETIONS_FIELD = 'deletedTopics'

/** Deletions in one response, at most: the newest ones. With the longest names, they take 75 KB of the header. */
const DELETIONS_MAX = 500

interface Fields {
  get(name: string): string | undefined
}

/** Returns the master's response with the deletions for which the request asks. */
export function* withDeletions(
  request: Fields,
  answer: Answer,
  { deleted, topics }: { deleted: DeletedTopics; topics: Pick<TopicConfigManager, 'select'> },
): Steps<Answer> {
  const since = request.get(DELETED_SINCE_FIELD)
  if (since === undefined) return answer
  const found: string[] = []
  for (const [topic, end] of deleted.entries()) {
    if (end >= Number(since) && topics.select(topic) !== undefined) found.push(`${topic}=${end}`)
    yield
  }
  if (found.length === 0) return answer
  const fields = new Map(answer.fields)
  return { ...answer, fields: fields.set(DELETIONS_FIELD, found.slice(-DELETIONS_MAX).join(';')) }
}

/** Returns the deletions in a master's response: the end of the log at each of them, by topic. */
export function deletionsOf(response: Fields): Map<string, number> {
  const ends = new Map<string, number>()
  for (const text of response.get(DELETIONS_FIELD)?.split(';') ?? []) {
    const [topic = '', end] = text.split('=')
    if (Number.isSafeInteger(Number(end))) ends.set(topic, Number(end))
  }
  return ends
}
