import type { Problem } from '../../admin-error.ts'
import { remappedByBroker } from '../../operations/topic/key-remapping.ts'
import { type AdminCommand, type AdminOption, command } from '../command.ts'
import { done, record } from '../shared/output.ts'

interface Options extends Partial<Record<'isDry' | 'cancels' | 'acceptsLoss' | 'slaves', boolean>> {
  readonly brokerName: string
  readonly wait: number
}

const MODES: readonly AdminOption[] = [
  { flags: '--dry-run', key: 'isDry', help: 'only show what the broker has yet to deliver' },
  { flags: '--cancel', key: 'cancels', help: 'make the broker writable again' },
  { flags: '--accept-loss', key: 'acceptsLoss', help: 'abandon its undelivered messages' },
  { flags: '--missing-slaves', key: 'slaves', help: 'only forget its slaves that are down' },
]

export const retireBroker: AdminCommand = command<Options>({
  name: null,
  path: ['broker', 'retire'],
  summary: 'Make a broker read-only, wait for its backlog, and remove it from the cluster',
  options: [
    { flags: '--wait <seconds>', key: 'wait', help: 'backlog timeout', type: 'int', default: 600 },
    ...MODES.map((mode) => ({ ...mode, atMostOneOf: 'mode' })),
  ],
  arguments: [{ key: 'brokerName', name: '<broker>', help: 'broker name', required: true }],
  examples: ['broker retire broker-b', 'broker retire broker-b --accept-loss'],
  async loss({ admin }, { acceptsLoss, brokerName, cancels, isDry, slaves }) {
    if (isDry || cancels || slaves) return null
    const { backlog, warnings } = await admin.retirement.status(brokerName)
    if (backlog === null && !acceptsLoss) return null
    const effect = acceptsLoss ? 'abandon its backlog' : 'reject sends and deliver its backlog'
    return [`${brokerName} will ${effect} (${describe(backlog)}).`, ...warnings].join(' ')
  },
  remaps: async ({ admin }, { brokerName, slaves }) =>
    slaves ? [] : remappedByBroker(admin, { brokerName }),
  async run({ admin: { retirement }, progress, signal }, options) {
    const { brokerName: broker, cancels, isDry, slaves, wait } = options
    if (cancels) {
      const problems: Problem[] = []
      await retirement.cancel(broker, (problem) => problems.push(problem))
      return done(`${broker} is back in service`, {}, { problems })
    }
    if (slaves) return done('missing slaves retired', {}, await retirement.forgetSlaves(broker))
    const onProgress = (backlog: object): void => progress?.(`draining: ${describe(backlog)}`)
    const { hasOtherSite, problems, warnings, ...status } = isDry
      ? await retirement.status(broker)
      : await retirement.retire(broker, { ...options, waitMs: wait * 1000, signal, onProgress })
    const output = record({ broker, ...status }, { problems, warnings })
    const note = status.isRetired
      ? `${broker} is retired: stop any of its brokers that are still running${hasOtherSite ? ', including its standby at the other site' : ''}`
      : `timed out, and ${broker} stays read-only: repeat the command, or use --cancel`
    return isDry ? output : { ...output, notes: [note], isNegative: !status.isRetired }
  },
})

function describe(backlog: object | null): string {
  const counts = Object.entries(backlog ?? {}).map(([kind, count]) => `${count} ${kind}`)
  return counts.join(', ') || 'size unknown'
}
