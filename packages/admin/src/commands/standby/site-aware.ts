import { shellWord } from '@apogee/base'
import { within } from '@apogee/env'
import { atSite, findOtherSite, withPrimarySite } from '../../operations/standby/other-site.ts'
import {
  type AdminCommand,
  type CommandContext,
  type CommandOutput,
  isStream,
  type OptionValues,
} from '../command.ts'
import { commandKey, type Remainder, SITE_EFFECTS } from './site-effects.ts'

/** The minimum time limit for the site lookup once the command has finished. Only a hung broker exhausts it. */
const GRACE_MS = 300
const SECRET = /secret|password|credentials|token|initAuthenticationUser/i

/** Wraps a command to warn about what is left to do at the other site, and to add the primary's address to its errors. */
export function siteAwareCommand(command: AdminCommand): AdminCommand {
  const effect = SITE_EFFECTS.get(commandKey(command))
  const run: AdminCommand['run'] = (context, options) => {
    const fail = async (error: unknown): Promise<never> => {
      throw await withPrimarySite(context.transport, error, wordsOf(command, options))
    }
    const result = command.run(context, options)
    if (isStream(result)) return explainedStream(result, fail)
    const output =
      typeof effect === 'function'
        ? withRemainder(command, effect, context, options, result)
        : result
    return output.catch(fail)
  }
  if (command.loss === undefined) return { ...command, run }
  return {
    ...command,
    run,
    loss: (context, options) =>
      command.loss!(context, options).catch(async (error: unknown) => {
        throw await withPrimarySite(context.transport, error, wordsOf(command, options))
      }),
  }
}

async function* explainedStream(
  outputs: AsyncIterable<CommandOutput>,
  fail: (error: unknown) => Promise<never>,
): AsyncGenerator<CommandOutput> {
  try {
    yield* outputs
  } catch (error) {
    await fail(error)
  }
}

/** The lookup runs concurrently with the command, so that a cluster without a standby does not wait for it. */
async function withRemainder(
  command: AdminCommand,
  remainder: Remainder,
  context: CommandContext,
  options: OptionValues,
  result: Promise<CommandOutput>,
): Promise<CommandOutput> {
  const { clock, transport } = context
  const startMs = clock.monotonicMs()
  const lookup = findOtherSite(transport)
  const output = await result
  // In a distant cluster, both the command and the lookup take longer.
  const graceMs = Math.max(GRACE_MS, 2 * (clock.monotonicMs() - startMs))
  const other = await within(clock, graceMs, lookup, null)
  if (other === null || options['isDry'] === true || options['dryRun'] === true) return output
  const again = (changes: OptionValues = {}): string =>
    atSite(wordsOf(command, { ...options, ...changes }), other.nameservers)
  const text = await remainder({ ...other, again, context, options })
  if (text === null) return output
  // `problems` need not be enumerable.
  const { problems, warnings = [] } = output
  return { ...output, ...(problems && { problems }), warnings: [...warnings, text] }
}

/** Returns the command line for these options, quoted for a shell. A secret, or a value with a backtick, becomes VALUE. */
function wordsOf(command: AdminCommand, values: OptionValues): string {
  const wordOf = (key: string, value: unknown): string => {
    const isSecret = key === 'password' || (key === 'value' && SECRET.test(String(values['key'])))
    return isSecret || String(value).includes('`') ? 'VALUE' : shellWord(String(value))
  }
  const options = command.options.flatMap(({ default: usual, flags, key, repeatable }) => {
    const value = values[key]
    if (value === undefined || value === usual) return []
    const flag = /--[\w-]+/.exec(flags)?.[0] ?? flags.split(' ')[0]!
    if (!flags.includes('<')) return value === true ? flag : []
    const list: readonly unknown[] = repeatable && Array.isArray(value) ? value : [value]
    return list.map((one) => `${flag} ${wordOf(key, one)}`)
  })
  const positional = (command.arguments ?? []).flatMap(({ key }) =>
    values[key] === undefined || command.options.some((one) => one.key === key)
      ? []
      : wordOf(key, values[key]),
  )
  return [commandKey(command), ...positional, ...options].join(' ')
}
