import { type AdminCommand, command } from '../command.ts'
import { TOPIC } from '../shared/options.ts'
import { column, table } from '../shared/output.ts'
import { unfinishedText } from './unfinished-text.ts'

interface Options {
  readonly srcGroup: string
  readonly destGroup: string
  readonly topic: string
  readonly isOffline?: boolean
}

/** Java: CloneGroupOffsetCommand. Codes 105, 314. */
export const cloneGroupOffset: AdminCommand = command<Options>({
  name: 'cloneGroupOffset',
  path: ['group', 'clone-offset'],
  summary: 'Copy the offsets of one consumer group to another',
  options: [
    { flags: '-s, --srcGroup <group>', key: 'srcGroup', help: 'the group to copy', required: true },
    {
      flags: '-d, --destGroup <group>',
      key: 'destGroup',
      help: 'the one that gets its offsets',
      required: true,
    },
    TOPIC,
    {
      flags: '-o, --offline <boolean>',
      key: 'isOffline',
      help: 'the group or the topic is offline',
      type: 'boolean',
    },
  ],
  examples: ['cloneGroupOffset -s billing -d billing-v2 -t orders'],
  damage: ({ destGroup, topic }) =>
    `How far ${destGroup} is in ${topic} is lost, with its retries: it goes where the other group is.`,
  async run({ admin }, { srcGroup, destGroup, topic, isOffline = false }) {
    const { copied, results, problems } = await admin.offsets.clone(
      srcGroup,
      destGroup,
      topic,
      isOffline,
    )
    const columns = [
      column('address', 'ADDRESS'),
      column('broker', 'BROKER'),
      column('topic', 'TOPIC'),
      column('srcGroup', 'FROM'),
      column('destGroup', 'TO'),
    ]
    const rows = results.map(({ address, brokerName }) => {
      return { address, broker: brokerName, topic, srcGroup, destGroup }
    })
    const text = unfinishedText(copied)
    const notes =
      text === null ? [] : [`${destGroup} also gets what ${srcGroup} has not finished: ${text}`]
    const lacks = `${destGroup} may lack messages that ${srcGroup} has received but not finished`
    const warnings = [
      ...copied.incompleteBrokers.map((name) => `${name} could not copy everything: ${lacks}`),
      ...copied.offsetsOnlyBrokers.map((name) => `${name} copies only offsets: ${lacks}`),
    ]
    return table(columns, rows, { notes, warnings, problems })
  },
})
