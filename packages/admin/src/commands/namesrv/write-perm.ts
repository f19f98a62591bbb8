import { AdminError, AdminErrorCode } from '../../admin-error.ts'
import type { Answers } from '../../operations/answers.ts'
import type { OfNamesrv } from '../../operations/namesrv-operations.ts'
import { remappedByBroker } from '../../operations/topic/key-remapping.ts'
import { type AdminCommand, type CommandContext, type CommandOutput, command } from '../command.ts'
import { BROKER_NAME } from '../shared/options.ts'
import { column, numbers, table } from '../shared/output.ts'

interface Options {
  readonly brokerName: string
}

const BROKER_ARGUMENT = {
  key: 'brokerName',
  name: '<broker>',
  help: 'broker name',
  required: true,
}
const COLUMNS = [
  column('namesrv', 'NAMESERVER'),
  column('broker', 'BROKER'),
  numbers('topics', 'TOPICS'),
]

/** Shows how many topics each NameServer has changed. Throws ADMIN_BROKER_NOT_FOUND when none knows the broker. */
function outcome(
  brokerName: string,
  { problems, results }: Answers<OfNamesrv<number>>,
  notes: readonly string[] = [],
): CommandOutput {
  if (problems.length === 0 && results.every(({ value }) => value === 0)) {
    const hint = '`apogee cluster list` shows the registered brokers'
    const message = `no NameServer has a topic for broker ${brokerName}`
    throw new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { hint })
  }
  const rows = results.map(({ namesrvAddr, value }) => ({
    namesrv: namesrvAddr,
    broker: brokerName,
    topics: value,
  }))
  return table(COLUMNS, rows, { notes, problems })
}

/** Returns how long the permission is away, and how to take it for good. */
async function durationOf({ admin }: CommandContext, brokerName: string): Promise<string> {
  const brokers = await admin.cluster.brokers()
  const master = brokers.find((one) => one.brokerName === brokerName && one.brokerId === 0)
  const text = `lasts until ${brokerName} restarts or one of its topics changes`
  if (master === undefined) return text
  return `${text}; to drain it for longer, run \`apogee broker set-config brokerPermission 4 -b ${master.address}\` (6 restores writes)`
}

/** Java: WipeWritePermSubCommand. Code 205, at every NameServer; 106 for the address of the broker. */
export const wipeWritePerm: AdminCommand = command<Options>({
  name: 'wipeWritePerm',
  path: ['broker', 'drain'],
  summary:
    "Remove a broker's write permission from all routes, so that producers stop sending to it",
  options: [BROKER_NAME],
  arguments: [BROKER_ARGUMENT],
  examples: ['broker drain broker-a', 'wipeWritePerm -n 10.0.0.1:9876 -b broker-a'],
  damage: ({ brokerName }) =>
    `Producers will stop sending to ${brokerName}. \`broker undrain\` (addWritePerm) reverses this and makes every topic readable and writable.`,
  remaps: ({ admin }, { brokerName }) => remappedByBroker(admin, { brokerName }),
  async run(context, { brokerName }) {
    const answers = await context.admin.namesrv.wipeWritePerm(brokerName)
    return outcome(brokerName, answers, [await durationOf(context, brokerName)])
  },
})

/** Java: AddWritePermSubCommand. Code 327, at every NameServer. */
export const addWritePerm: AdminCommand = command<Options>({
  name: 'addWritePerm',
  path: ['broker', 'undrain'],
  summary: "Restore a broker's write permission in all routes",
  options: [BROKER_NAME],
  arguments: [BROKER_ARGUMENT],
  examples: ['broker undrain broker-a'],
  remaps: ({ admin }, { brokerName }) => remappedByBroker(admin, { brokerName }),
  run: async ({ admin }, { brokerName }) =>
    outcome(brokerName, await admin.namesrv.addWritePerm(brokerName)),
})
