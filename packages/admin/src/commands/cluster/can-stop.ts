import { problemOf, usageError } from '../../admin-error.ts'
import { STOP_RISKS } from '../../operations/maintenance/stop-risks.ts'
import { wait } from '../../operations/wait.ts'
import { type AdminCommand, type CommandContext, command, type DoneOutput } from '../command.ts'
import { done } from '../shared/output.ts'

interface Options {
  readonly server: string
  readonly allow?: readonly string[]
  readonly wait: number
}

const POLL_MS = 1000
const ALLOWABLE: readonly string[] = STOP_RISKS.filter((risk) => risk !== 'unknown')

/** Codes 106, 28, 26. */
export const clusterCanStop: AdminCommand = command<Options>({
  name: null,
  path: ['cluster', 'can-stop'],
  summary: 'Check whether a server can be stopped safely, and exit with 1 if not',
  options: [
    {
      flags: '--allow <risks>',
      key: 'allow',
      help: `risks to accept, separated by commas: ${ALLOWABLE.join(', ')}`,
      type: 'list',
    },
    {
      flags: '--wait <seconds>',
      key: 'wait',
      help: 'how long to wait until the stop is safe',
      type: 'int',
      default: 0,
    },
  ],
  arguments: [
    {
      key: 'server',
      name: '<server>',
      help: 'name or address of a broker or witness, or one of the NameServer addresses',
      required: true,
    },
  ],
  examples: [
    'cluster can-stop broker-a/n1 --wait 300',
    'cluster can-stop broker-a --allow last-master',
  ],
  async run(context, options) {
    const { clock, signal } = context
    const invalid = options.allow?.find((risk) => !ALLOWABLE.includes(risk))
    if (invalid !== undefined)
      throw usageError(`--allow ${invalid}: must be one of ${ALLOWABLE.join(', ')}`)
    const endMs = clock.monotonicMs() + options.wait * 1000
    while (clock.monotonicMs() < endMs) {
      try {
        const output = await check(context, options)
        if (!output.isNegative) return output
      } catch (error) {
        if (!problemOf(options.server, error).retriable) throw error
      }
      context.progress?.(`waiting until ${options.server} can be stopped`)
      await wait(clock, POLL_MS, signal)
    }
    return await check(context, options)
  },
})

async function check(
  { admin }: CommandContext,
  { allow = [], server: given }: Options,
): Promise<DoneOutput> {
  const { server, ...found } = await admin.maintenance.canStop(given)
  const risks = found.risks.map((one) => ({ ...one, isAllowed: allow.includes(one.risk) }))
  const canStop = risks.every(({ isAllowed }) => isAllowed)
  const lines = risks.map(
    ({ isAllowed, message, risk }) => `  ${risk}${isAllowed ? ' (allowed)' : ''}: ${message}`,
  )
  const verdict = canStop ? `${server} can be stopped` : `do not stop ${server}`
  return {
    ...done([verdict, ...lines].join('\n'), { server, canStop, risks }),
    isNegative: !canStop,
  }
}
