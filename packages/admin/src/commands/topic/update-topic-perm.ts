import { remappedByTopics } from '../../operations/topic/key-remapping.ts'
import { lossText } from '../../operations/topic/topic-loss.ts'
import { type AdminCommand, command } from '../command.ts'
import {
  BROKER_ADDR,
  CLUSTER_NAME,
  TOPIC,
  TOPIC_ARGUMENT,
  type WhereOptions,
} from '../shared/options.ts'
import { brokerTable, permissions } from '../shared/output.ts'

interface Options extends WhereOptions {
  readonly topic: string
  readonly perm: number
}

/** Java: UpdateTopicPermSubCommand. Codes 17, 351, 106. */
export const updateTopicPerm: AdminCommand = command<Options>({
  name: 'updateTopicPerm',
  path: ['topic', 'perm'],
  summary: "Change a topic's read and write permissions",
  options: [
    BROKER_ADDR,
    CLUSTER_NAME,
    TOPIC,
    {
      flags: '-p, --perm <bits>',
      key: 'perm',
      help: '2 to write, 4 to read, 6 for both; producers stop at their next route refresh',
      type: 'int',
      required: true,
    },
  ],
  arguments: [TOPIC_ARGUMENT],
  examples: ['topic perm orders -p 4', 'updateTopicPerm -c DefaultCluster -t orders -p 6'],
  async loss({ admin }, { topic, perm, ...where }) {
    return lossText((await admin.topics.preview(topic, { perm }, where)).losses)
  },
  async remaps({ admin }, { topic, perm, ...where }) {
    const { results } = await admin.topics.preview(topic, { perm }, where)
    const hosted = results.filter(({ before }) => before !== null)
    return await remappedByTopics(admin, hosted)
  },
  async run(context, { topic, perm, ...where }) {
    const answers = await context.admin.topics.setPerm(topic, perm, where)
    const columns = [permissions('before', 'BEFORE'), permissions('perm', 'PERM')]
    return brokerTable(answers, columns, (before) => ({ before, perm }))
  },
})
