// Adds the brokers that a command misses to its output and to its confirmation.

import { dlqTopicOf } from '@apogee/protocol'
import { Admin } from '../admin.ts'
import { tryEach } from '../operations/answers.ts'
import { merged, qualified, reported } from '../operations/partial-results.ts'
import { remapText } from '../operations/topic/key-remapping.ts'
import type { Where } from '../operations/where.ts'
import { PROBE } from '../transport/hang-watch.ts'
import type { OperationScope } from '../transport/operation-scope.ts'
import { type AdminCommand, type CommandContext, type CommandOutput, isStream } from './command.ts'

const PREVIEW_TIMEOUT_MS = 2_000
const NEEDS_NO_MASTER =
  /^(?:kv|namesrv|standby),|^broker,(?:retire|accept-loss|resolve-divergence)$/

/** Returns the command with the missed brokers in the `problems` of every output. */
export function reportingCommand(command: AdminCommand): AdminCommand {
  const run: AdminCommand['run'] = (context, options) => {
    const transport = context.transport.scoped()
    const result = command.run({ ...context, transport, admin: new Admin(transport) }, options)
    if (isStream(result)) return reportedStream(transport.scope, result)
    const { scope } = transport
    return reported(
      scope,
      result.then((output) => withDownMembers(scope, output)),
    )
  }
  return { ...command, run }
}

function withDownMembers({ downMembers }: OperationScope, output: CommandOutput): CommandOutput {
  if (downMembers.length === 0) return output
  const warnings = [...(output.warnings ?? []), ...downMembers.map(({ message }) => message)]
  return { ...output, downMembers, warnings }
}

async function* reportedStream(
  scope: OperationScope,
  outputs: AsyncIterable<CommandOutput>,
): AsyncGenerator<CommandOutput> {
  try {
    let named = 0
    for await (const one of outputs) {
      // A stream names a member only once.
      const output = scope.downMembers.length > named ? withDownMembers(scope, one) : one
      named = scope.downMembers.length
      yield { ...output, problems: merged(one.problems, scope.take()) }
    }
  } catch (error) {
    throw qualified(error, scope.problems)
  }
  const { problems } = scope
  if (problems.length > 0) yield { kind: 'table', columns: [], rows: [], problems }
}

/** Returns the warning about the sharding keys that a command would remap, or null. It never prevents the command. */
export async function remapWarningOf(
  command: AdminCommand,
  context: CommandContext,
  options: Parameters<AdminCommand['run']>[1],
): Promise<string | null> {
  // A failure is reported when the command runs, because it needs the same servers and input.
  const { results } = await tryEach(
    [command],
    String,
    async (one) => (await one.remaps?.(context, options)) ?? [],
  )
  return remapText(results.flat())
}

/** Returns the text to confirm: what the command would lose, and which brokers it would miss. Null if it loses nothing. */
export async function confirmationOf(
  command: AdminCommand,
  context: CommandContext,
  options: Parameters<AdminCommand['run']>[1] & Where & { readonly topic?: string },
): Promise<string | null> {
  const transport = context.transport.scoped()
  const scoped = { ...context, transport, admin: new Admin(transport) }
  const loss = await (command.loss?.(scoped, options) ?? command.damage?.(options) ?? null)
  const needsNoMaster =
    NEEDS_NO_MASTER.test(String(command.path)) || options['updateAllBroker'] === true
  if (loss === null || needsNoMaster) return loss
  const brief = transport.sparing(PREVIEW_TIMEOUT_MS)
  // The scope records the missed brokers. Any other failure is reported when the command runs.
  const isDlq = command.path?.[0] === 'dlq'
  const hosting = isDlq ? dlqTopicOf(String(options['group'])) : options.topic
  const where = { ...options, hosting }
  const { results } = await tryEach([where], String, (one) => new Admin(brief).cluster.targets(one))
  await Promise.allSettled(results.flat().map(({ address }) => brief.invoke(address, PROBE)))
  const reasons = transport.scope.problems.map(({ message }) => message).join('; ')
  return reasons === '' ? loss : `${loss} The change will be incomplete: ${reasons}.`
}
