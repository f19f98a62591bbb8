// A standby that runs Apogee 0.9.0 does not report its readiness. This module checks it remotely, as far as possible.
import { dataSettingChanges, NotReady, type SiteProblem } from '@apogee/protocol'
import type { AdminTransport } from '../../transport/admin-transport.ts'
import { tryEach } from '../answers.ts'
import { runtimeNumber } from '../runtime-values.ts'
import { sendObstacleOf } from '../send-obstacles.ts'
import { configAt } from '../server-config.ts'
import type { SiteBroker } from './sites.ts'

type Config = ReadonlyMap<string, string>

/** `here` and `there` are the brokers of its name at both sites. Resolves to null if its settings cannot be read. */
export async function judgeOlderStandby(
  transport: AdminTransport,
  standby: SiteBroker,
  here: readonly SiteBroker[],
  there: readonly SiteBroker[],
): Promise<SiteProblem[] | null> {
  const primary = there.find(({ site }) => site?.role === 'primary')
  const addresses = primary === undefined ? [] : [primary.address, standby.address]
  const [source, own] = (await tryEach(addresses, String, (one) => configAt(transport, one)))
    .results
  if (source === undefined || own === undefined) return null
  const reasons: SiteProblem[] = []
  const add = (code: string, message: string): number => reasons.push({ code, message })
  for (const { hint, isHarmless, text } of dataSettingChanges(source, own))
    if (!isHarmless) add(NotReady.SETTINGS, `it ${text}: ${hint}`)
  const obstacle = sendObstacleOf(standby, { config: own, nowMs: transport.clock.wallMs() })
  if (obstacle !== null) {
    const code = obstacle.kind === 'setting' ? NotReady.READ_ONLY : NotReady.REJECTS_SENDS
    add(code, `it would reject sends, because ${obstacle.reason}`)
  }
  const [start, primaryStart] = [standby, primary!].map(
    ({ runtime }) => runtimeNumber(runtime, 'commitLogMinOffset') ?? 0,
  )
  if (start! > primaryStart!)
    add(
      NotReady.INCOMPLETE,
      'it has deleted messages that the primary still has: upgrade it, so that it can tell whether they are consumed',
    )
  const running = here.filter(({ site }) => site !== null).length
  if (running < quorumOf(own))
    add(
      NotReady.NO_QUORUM,
      `a send needs ${quorumOf(own)} brokers at its site, which has ${running} running: start the others`,
    )
  const old = there.filter(({ runtime, site }) => runtime?.has('raftRole') && site === null)
  if (old.length > 0)
    add(
      NotReady.OLD_MEMBER,
      `a switch would not stop these Raft members: upgrade ${old.map(({ address }) => address).join(', ')}`,
    )
  return reasons
}

function quorumOf(config: Config): number {
  const members = (config.get('dLegerPeers') ?? '').split(';').filter((one) => one.trim() !== '')
  return Math.floor(members.length / 2) + 1
}
