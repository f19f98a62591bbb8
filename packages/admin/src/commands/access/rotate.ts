import { Admin } from '../../admin.ts'
import { AdminError, AdminErrorCode, usageError } from '../../admin-error.ts'
import { tryEach } from '../../operations/answers.ts'
import { findOtherSite } from '../../operations/standby/other-site.ts'
import { type AdminCommand, type CommandContext, command, type DoneOutput } from '../command.ts'
import { done } from '../shared/output.ts'
import {
  chosenPassword,
  PASSWORD_SOURCES,
  type PasswordOptions,
  secretsOf,
  USER_ARGUMENT,
} from './access-options.ts'
import { RECENT_MS, rotationsOf } from './status.ts'

interface RotateOptions extends PasswordOptions {
  readonly user: string
  readonly finish?: boolean
}

/** The brokers of two sites call each other every second. */
const SITE_CONTACT_MS = 10_000
const OTHER_SITE_TIMEOUT_MS = 1500

/** Codes 3004 and 3002. */
export const accessRotate: AdminCommand = command<RotateOptions>({
  name: null,
  path: ['access', 'rotate'],
  summary: "Rotate a user's password; the old one stays valid until --finish",
  options: [
    { flags: '--finish', key: 'finish', help: 'invalidate the old password' },
    ...PASSWORD_SOURCES,
  ],
  arguments: [USER_ARGUMENT],
  examples: ['access rotate shop', 'access rotate shop --finish'],
  async loss({ admin, clock }, { finish, user }) {
    if (finish !== true) return null
    const rotations = rotationsOf((await admin.access.status()).results)
    const usedMs = rotations.find((one) => one.user === user)?.previousUsedAtMs ?? null
    if (usedMs === null || clock.wallMs() - usedMs >= RECENT_MS) return null
    const seconds = Math.max(0, Math.round((clock.wallMs() - usedMs) / 1000))
    return `A client used the old password of ${user} ${seconds} s ago and will be denied if it still uses it.`
  },
  async run(context, options) {
    if (options.finish !== true) return await begin(context, options)
    if ((options.passwordFile ?? options.askPassword) !== undefined) {
      throw usageError('--finish cannot be used with a password')
    }
    const { user } = options
    await requireSitesMoved(context, user)
    const { problems } = await context.admin.access.finishRotation(user)
    return done(
      `only the current password of ${user} is valid${problems.length === 0 ? '' : ', but not on every server'}`,
      { user, isRotating: false },
      { problems },
    )
  },
})

/** Refuses to revoke the servers' old password while either site still uses it, which would disconnect that site. */
async function requireSitesMoved(
  { clock, transport }: CommandContext,
  user: string,
): Promise<void> {
  const other = await findOtherSite(transport)
  if (other === null) return
  const { results } = await tryEach([transport.namesrvAddrs, other.nameservers], String, (site) => {
    const brief = transport.forNameServers(site).sparing(OTHER_SITE_TIMEOUT_MS)
    brief.scope = null
    return new Admin(brief).access.status()
  })
  const servers = results.flatMap((one) => one.results)
  const usedMs = rotationsOf(servers).find((one) => one.user === user)?.previousUsedAtMs ?? null
  const isInner = servers.some(({ status }) => status.innerUser === user)
  if (!isInner || usedMs === null || clock.wallMs() - usedMs >= SITE_CONTACT_MS) return
  const message = `a server still signs with the old password of ${user}, and would be cut off`
  const hint = `set the new one in innerClientAuthenticationCredentials at both sites, restart those servers, and repeat the command after ${SITE_CONTACT_MS / 1000} s`
  throw new AdminError(AdminErrorCode.REFUSED, message, { hint })
}

async function begin(context: CommandContext, options: RotateOptions): Promise<DoneOutput> {
  const { user } = options
  const chosen = await chosenPassword(context, options)
  const password = chosen ?? secretsOf(context).generate()
  const { results: servers } = await context.admin.access.status()
  const { problems } = await context.admin.access.rotate(user, password)
  const isInner = servers.some(({ status }) => status.innerUser === user)
  const lines = [`${user} has a new password, and the old one is still valid.`]
  if (chosen === null) lines.push('The new password is shown only once:', `  ${password}`)
  const next = isInner
    ? 'Set it in innerClientAuthenticationCredentials on every server, and restart them one at a time'
    : 'Update the clients'
  const notes = [
    ...secretsOf(context).changed(user, password),
    `${next}; then run \`apogee access rotate ${user} --finish\` to invalidate the old password.`,
  ]
  const value = { user, isRotating: true, ...(chosen === null ? { password } : {}) }
  return done(lines.join('\n'), value, { notes, problems })
}
