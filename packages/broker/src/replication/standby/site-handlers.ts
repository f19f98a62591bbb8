import {
  ApogeeRequestCode,
  type HeaderOf,
  ResponseCode,
  type SiteProblem,
  SwitchSiteRequestHeader,
  SwitchStage,
} from '@apogee/protocol'
import { type Answer, type Handler, handler, refuse, success } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { isIdentityId } from '../../versions/store-identity.ts'
import type { Site } from './site.ts'
import { decodeNote, encodeNote } from './site-note.ts'
import type { SwitchMark } from './write-stop.ts'

/** These requests can stop a whole site, so neither a dry run nor a whitelist opens them. */
const FOR_SUPER_USERS = { lane: 'admin', access: 'super', alwaysEnforced: true } as const

const STRANGER =
  '[STANDBY_OTHER_CLUSTER] it belongs to another cluster, because its standbyOf does not name your NameServers'
const ATTEMPT = /^[0-9a-z]{1,32}$/i
const STAGES: readonly string[] = Object.values(SwitchStage)

export function siteHandlers({ config, site }: { config: BrokerConfig; site: Site }): Handler[] {
  const audited = (): { resources: string[] } => ({
    resources: [`Cluster:${config.values.brokerClusterName}`],
  })
  return [
    handler({
      ...FOR_SUPER_USERS,
      code: ApogeeRequestCode.EXCHANGE_SITE,
      polledBySlaves: true,
      header: { isSameSite: 'boolean' } as const,
      async handle({ body, connection, header }) {
        const note = decodeNote(body)
        if (note === null)
          return refuse(ResponseCode.INVALID_PARAMETER, 'the body must describe a site')
        if (!header.isSameSite && site.isStranger(note))
          return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, STRANGER)
        const answer = site.answer(note, header.isSameSite, connection.socket.remoteAddress)
        return await answer.then((own) => success(encodeNote(own)), notSaved)
      },
    }),
    handler({
      ...FOR_SUPER_USERS,
      code: ApogeeRequestCode.STOP_SITE_WRITES,
      audited,
      header: { epoch: 'long', storeId: 'string', attempt: 'string?' } as const,
      handle: ({ header }) => stopWrites(site, header),
    }),
    handler({
      ...FOR_SUPER_USERS,
      code: ApogeeRequestCode.SWITCH_SITE,
      audited,
      header: SwitchSiteRequestHeader,
      handle({ connection, header }) {
        const refusal = checkStage(header)
        if (refusal !== null) return refusal
        // The primary must not wait for a command that was interrupted.
        if (header.stage === SwitchStage.PREPARE)
          connection.onClose(() => site.roles.abort(header.attempt!))
        return switchSite(site, header).then(answerOf, notSaved)
      },
    }),
    handler({
      ...FOR_SUPER_USERS,
      code: ApogeeRequestCode.FORGET_STANDBY,
      audited,
      header: {},
      handle() {
        const status = site.status()
        if (status?.role !== 'standby' && !status?.isSwitching)
          return site.forget().then(() => success(), notSaved)
        const remark =
          '[STANDBY_NOT_PRIMARY] only a primary outside a switch can forget the other site'
        return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
      },
    }),
  ]
}

async function stopWrites(
  { oldMembers, source, writes }: Site,
  header: Required<SwitchMark>,
): Promise<Answer> {
  if (header.attempt !== null && !ATTEMPT.test(header.attempt)) return badAttempt()
  if (oldMembers.length > 0) {
    const remark = `the Raft members ${oldMembers.join(', ')} run a version without standby sites: upgrade them`
    return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, remark)
  }
  if (!source.peers.some(({ storeId }) => isIdentityId(storeId) && storeId === header.storeId))
    return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, 'the standby is not connected to this broker')
  const end = await writes.stop(header, () => source.isMaster)
  if (typeof end === 'string') return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, end)
  return success(Buffer.from(String(end)))
}

function checkStage({ attempt, stage }: HeaderOf<typeof SwitchSiteRequestHeader>): Answer | null {
  if (stage === null || stage === SwitchStage.KEEP) return null
  if (!STAGES.includes(stage))
    return refuse(ResponseCode.INVALID_PARAMETER, `stage must be one of ${STAGES.join(', ')}`)
  return ATTEMPT.test(attempt ?? '') ? null : badAttempt()
}

function answerOf(problem: SiteProblem | null): Answer {
  if (problem === null) return success()
  return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, `[${problem.code}] ${problem.message}`)
}

function switchSite(
  { roles }: Site,
  {
    acceptLoss,
    attempt,
    ignoreSettings,
    stage,
    switchedAtMs,
  }: HeaderOf<typeof SwitchSiteRequestHeader>,
): Promise<SiteProblem | null> {
  if (stage === SwitchStage.PREPARE) return roles.prepare(attempt, ignoreSettings === true)
  if (stage === SwitchStage.COMMIT) return roles.commit(attempt)
  if (stage === SwitchStage.KEEP) return roles.keep(switchedAtMs ?? 0)
  // The commands of Apogee 0.9.0 compare the settings themselves.
  if (stage === null) return roles.promote(acceptLoss, ignoreSettings ?? true)
  roles.abort(attempt!)
  return Promise.resolve(null)
}

function badAttempt(): Answer {
  return refuse(ResponseCode.INVALID_PARAMETER, 'attempt must have 1 to 32 letters and digits')
}

function notSaved({ message }: Error): Answer {
  return refuse(ResponseCode.SYSTEM_ERROR, `[STANDBY_STATE_NOT_SAVED] ${message}`)
}
