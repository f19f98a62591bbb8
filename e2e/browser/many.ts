import type { Scene } from './clusters.ts'

const TOPICS = 1000
const GROUPS = 2300
const QUEUES = 4

/** Makes the topics and groups of a large company. Each group has offsets in one topic, and group-1234 has the most lag. */
export async function createMany({ admin }: Scene): Promise<void> {
  const topicOf = (index: number): string => `topic-${index % TOPICS}`
  const topics = Array.from({ length: TOPICS }, (_, index) => topicOf(index))
  const groups = Array.from({ length: GROUPS }, (_, index) => `group-${index}`)
  await admin.topics.createMany(
    topics.map((topicName) => ({ topicName, readQueueNums: QUEUES, writeQueueNums: QUEUES })),
  )
  for (let from = 0; from < GROUPS; from += 1000) {
    await admin.groups.createMany(
      groups.slice(from, from + 1000).map((groupName) => ({ groupName })),
    )
  }
  const [broker] = await admin.cluster.targets({})
  const queuesOf = (topic: string) =>
    Array.from({ length: QUEUES }, (_, queueId) => ({ ...broker!, topic, queueId }))
  for (const topic of topics) {
    const message = { topic, body: Buffer.from('hello') }
    await Promise.all(queuesOf(topic).map((queue) => admin.messages.send(message, queue)))
  }
  for (const [index, group] of groups.entries()) {
    const offset = index === 1234 ? 0 : 1
    await Promise.all(
      queuesOf(topicOf(index)).map((queue) => admin.offsets.commit(group, queue, offset)),
    )
  }
}
