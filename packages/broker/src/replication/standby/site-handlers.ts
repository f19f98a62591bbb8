import { ApogeeRequestCode, ResponseCode, SwitchSiteRequestHeader } from '@apogee/protocol'
import { type Answer, type Handler, handler, refuse, success } from '@apogee/remoting'
import type { BrokerConfig } from '../../config/broker-config.ts'
import { isIdentityId } from '../../versions/store-identity.ts'
import type { Site } from './site.ts'
import { decodeNote, encodeNote } from './site-note.ts'

/** These requests can stop a whole site, so neither a dry run nor a whitelist opens them. */
const FOR_SUPER_USERS = { lane: 'admin', access: 'super', alwaysEnforced: true } as const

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
        const answer = site.answer(note, header.isSameSite, connection.socket.remoteAddress)
        return await answer.then((own) => success(encodeNote(own)), notSaved)
      },
    }),
    handler({
      ...FOR_SUPER_USERS,
      code: ApogeeRequestCode.STOP_SITE_WRITES,
      audited,
      header: { epoch: 'long', storeId: 'string' } as const,
      async handle({ header }) {
        const { source, writes } = site
        if (
          !source.peers.some(({ storeId }) => isIdentityId(storeId) && storeId === header.storeId)
        )
          return refuse(
            ResponseCode.SERVICE_NOT_AVAILABLE,
            'the standby is not connected to this broker',
          )
        const end = await writes.stop(header, () => source.isMaster)
        if (typeof end === 'string') return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, end)
        return success(Buffer.from(String(end)))
      },
    }),
    handler({
      ...FOR_SUPER_USERS,
      code: ApogeeRequestCode.SWITCH_SITE,
      audited,
      header: SwitchSiteRequestHeader,
      handle: ({ header }) =>
        site.roles.promote(header.acceptLoss).then((problem) => {
          if (problem === null) return success()
          return refuse(ResponseCode.SERVICE_NOT_AVAILABLE, `[${problem.code}] ${problem.message}`)
        }, notSaved),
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

function notSaved({ message }: Error): Answer {
  return refuse(ResponseCode.SYSTEM_ERROR, `[STANDBY_STATE_NOT_SAVED] ${message}`)
}
