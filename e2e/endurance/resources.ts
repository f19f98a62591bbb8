// Creates and deletes the user, topic and consumer group of an application. All three have the application's name.
import type { AdminError } from 'apogee'
import { keysOf } from '../access/operator.ts'
import type { Profile } from './profiles.ts'
import type { Site } from './site.ts'

export const RETRY_MS = 1000
export const RETRIES_MAX = 5

export async function createResources(
  { activities, admin }: Site,
  name: string,
  { consumer, topicType }: Pick<Profile, 'consumer' | 'topicType'>,
): Promise<void> {
  const rules = [
    { resource: `Topic:${name}`, actions: ['Pub', 'Sub'] },
    { resource: `Group:${name}`, actions: ['Sub'] },
  ] as const
  const password = keysOf(name).secretKey
  await activities.retry('create user', () =>
    admin.access.grant(name, { rules }, { password }).then(requireComplete),
  )
  await activities.retry('create topic', () =>
    admin.topics.create(name, { queues: 2, type: topicType }).then(requireComplete),
  )
  await activities.retry('create group', async () => {
    const created = await admin.groups.create(name, {
      consumeMessageOrderly: consumer === 'ordered',
      retryMaxTimes: RETRIES_MAX,
      groupRetryPolicy: {
        type: 'CUSTOMIZED',
        customizedRetryPolicy: { next: [RETRY_MS] },
        exponentialRetryPolicy: null,
      },
      attributes: new Map(consumer === 'lite' ? [['+lite.bind.topic', name]] : []),
    })
    requireComplete(created)
    if (consumer !== 'pop') return
    const changed = await admin.groups.setRequestMode({
      topic: name,
      consumerGroup: name,
      mode: 'POP',
      popShareQueueNum: 0,
    })
    requireComplete(changed)
  })
}

/** Deletes the user first, so that a late request of its clients cannot create the group again. */
export async function deleteResources({ activities, admin }: Site, name: string): Promise<void> {
  await activities.retry('delete user', () => admin.users.delete(name).catch(ignoreNotFound))
  const options = { removeOffset: true, ignoreMissing: true }
  await activities.retry('delete group', () =>
    admin.groups.delete(name, {}, options).then(requireComplete),
  )
  await activities.retry('delete topic', () =>
    admin.topics.deleteAnyway(name).then(requireComplete),
  )
}

export function ignoreNotFound(error: AdminError): null {
  if (!/^ADMIN_(?:USER|TOPIC|MESSAGE)_NOT_FOUND$/.test(error.code)) throw error
  return null
}

/** A partial creation would stall its application, and the remains of a partial deletion would look like a leak. */
function requireComplete({ problems }: { readonly problems: readonly unknown[] }): void {
  if (problems.length > 0) throw new Error(JSON.stringify(problems))
}
