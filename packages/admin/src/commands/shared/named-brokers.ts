// Lets commands show and accept brokers under the names of `brokerLabel`.
import { parseAddress } from '@apogee/remoting'
import type { Admin } from '../../admin.ts'
import { AdminError, AdminErrorCode, usageError } from '../../admin-error.ts'
import { brokerIdentity } from '../../operations/broker-identity.ts'
import type { OfBroker } from '../../operations/broker-operations.ts'
import type {
  AdminCommand,
  Column,
  CommandContext,
  OptionValues,
  Row,
  TableOutput,
} from '../command.ts'

/** Matches `broker-a/n2` and `broker-a/1`. */
const LABEL = /^(.+)\/(n?\d+)$/

/** Splits the name of a broker into its brokerName and its id, if it has both. */
export function splitLabel(label: string): { brokerName: string; id: string } | null {
  const [, brokerName, id] = LABEL.exec(label) ?? []
  return brokerName === undefined || id === undefined ? null : { brokerName, id }
}

/**
 * Makes the columns BROKER and ROLE show the members `name` and `raftRole` of the rows. JSON keeps `broker` and `role`, and
 * mqadmin's form keeps its columns.
 */
export function showNames({ isMqadmin }: CommandContext, output: TableOutput): TableOutput {
  if (isMqadmin === true) return output
  const isRaft = (row: Row): boolean => /\/n\d+$/.test(String(row['name']))
  const changes: Readonly<Record<string, Partial<Column>>> = {
    broker: { shown: (row) => row['name'] },
    role: { shown: (row) => (isRaft(row) ? row['raftRole'] : row['role']) },
    // The brokerId of a member changes with elections, and reads like a second name.
    brokerId: { wide: output.rows.every(isRaft) },
  }
  return { ...output, columns: output.columns.map((one) => ({ ...one, ...changes[one.key] })) }
}

/** Asks the brokers of `answers` for their names and roles, and adds these to the rows with their `address`. */
export async function withNames(
  context: CommandContext,
  answers: readonly OfBroker<unknown>[],
  output: TableOutput,
): Promise<TableOutput> {
  if (context.isMqadmin === true) return output
  // A broker that was given by its address, and is not registered, has no name.
  const targets = answers.map(({ broker }) => broker).filter(({ brokerName }) => brokerName !== '')
  const { results } = await context.admin.cluster.withRuntimes(targets)
  const identities = new Map(results.map((one) => [one.address, brokerIdentity(one, results)]))
  const rows = output.rows.map((row) => ({ ...row, ...identities.get(String(row['address'])) }))
  return showNames(context, { ...output, rows })
}

/**
 * Replaces the name of a broker in the options of a command by what the command needs: its address, or its brokerName.
 * Rejects with ADMIN_USAGE when no registered broker has the name, or when the command cannot act on that broker alone.
 */
export async function resolveBrokerNames(
  admin: Admin,
  command: AdminCommand,
  values: OptionValues,
): Promise<OptionValues> {
  const { brokerAddr, brokerName } = values
  if (typeof brokerAddr === 'string' && parseAddress(brokerAddr) === null) {
    return { ...values, brokerAddr: await addressOf(admin, brokerAddr) }
  }
  if (typeof brokerName !== 'string') return values
  const label = splitLabel(brokerName)
  if (label === null && parseAddress(brokerName) === null) return values
  const brokers = await admin.cluster.brokers()
  if (brokers.some((one) => one.brokerName === brokerName)) return values
  const shared = label?.brokerName ?? brokers.find((one) => one.address === brokerName)?.brokerName
  if (shared === undefined) return values
  if (command.name === 'wipeWritePerm' || command.path?.[1] === 'retire') {
    throw usageError(
      `${brokerName} cannot be drained individually: specify ${shared} to drain all its brokers`,
    )
  }
  if (command.name === 'deleteTopic')
    throw usageError(
      `a topic cannot be deleted from ${brokerName} alone: specify ${shared} to delete it from all replicas`,
    )
  return { ...values, brokerName: shared }
}

/** Finds a broker by its name. The brokerName of a Raft group stands for its leader, which registers as the master. */
async function addressOf({ cluster }: Admin, name: string): Promise<string> {
  const brokers = await cluster.brokers()
  const master = brokers.find(({ brokerId, brokerName }) => brokerName === name && brokerId === 0)
  if (master !== undefined) return master.address
  const shared = splitLabel(name)?.brokerName
  const { results } = await cluster.withRuntimes(brokers.filter((one) => one.brokerName === shared))
  const found = results.find((one) => brokerIdentity(one, results).name === name)
  if (found !== undefined) return found.address
  const message = `"${name}" is not a broker address (host:port) or the name of a registered broker`
  throw new AdminError(AdminErrorCode.USAGE, message, {
    hint: '`apogee cluster list` shows the brokers',
  })
}
