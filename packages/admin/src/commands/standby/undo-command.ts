import type { SiteSelection } from '../../operations/standby/sites.ts'
import { waitOrStop } from '../../operations/wait.ts'
import { type AdminCommand, type CommandContext, type CommandOutput, command } from '../command.ts'
import { switchWarnings } from './site-commands.ts'
import { SITE_SELECTION } from './site-selection.ts'
import { standbyResend } from './unreplicated-commands.ts'

/** A fenced broker restarts twice before it replicates. */
const REJOIN_MS = 15_000
const POLL_MS = 500
const UNREACHABLE = /_UNREACHABLE$|^ADMIN_BROKER_NOT_FOUND$/

/** `standby switch --accept-loss`, followed by `standby resend`. */
export const standbyUndo: AdminCommand = command<SiteSelection>({
  name: null,
  path: ['standby', 'undo'],
  summary: 'Make this site the primary again after a false alarm, and resend what was set aside',
  options: SITE_SELECTION,
  examples: ['standby undo -n site-a:9876'],
  isResumable: true,
  async loss({ admin }, options) {
    await admin.standby.status(options)
    return `The site at ${admin.transport.namesrvAddrs.join(';')} will be the primary, and the other one its standby. Consumers will receive the messages that either site has set aside after newer ones, even those that they have processed.`
  },
  async *run(context, options) {
    const { admin, progress, signal } = context
    progress?.('switching')
    const result = await admin.standby.undo({ ...options, signal })
    const hasRejoined = await untilRejoined(context, options)
    const warnings = switchWarnings(result)
    if (!hasRejoined)
      warnings.push(
        'the other site is not replicating yet: when it is, run `apogee standby resend` for its messages',
      )
    const pages = standbyResend.run(context, { ...options }) as AsyncIterable<CommandOutput>
    let first = {
      notes: result.problems.length === 0 ? ['this site is the primary'] : [],
      warnings,
      problems: result.problems,
    }
    for await (const page of pages) {
      // An unreachable site is expected here, and a warning already reports it.
      const own = (page.problems ?? []).filter(({ code }) => hasRejoined || !UNREACHABLE.test(code))
      yield {
        ...page,
        notes: [...first.notes, ...(page.notes ?? [])],
        warnings: [...first.warnings, ...(page.warnings ?? [])],
        problems: [...first.problems, ...own],
      }
      first = { notes: [], warnings: [], problems: [] }
    }
  },
})

/** Resolves to whether every master has a standby again. */
async function untilRejoined(
  { admin, clock, signal }: CommandContext,
  selection: SiteSelection,
): Promise<boolean> {
  const endMs = clock.monotonicMs() + REJOIN_MS
  do {
    const { results } = await admin.standby.status(selection)
    const masters = results.flatMap(({ site }) => (site?.isMaster ? site : []))
    if (masters.every(({ standbys }) => standbys.some(({ isConnected }) => isConnected)))
      return true
  } while (clock.monotonicMs() < endMs && (await waitOrStop(clock, POLL_MS, signal)))
  return false
}
