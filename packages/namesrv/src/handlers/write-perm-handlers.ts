import { auditedFields } from '@apogee/access'
import {
  AddWritePermOfBrokerRequestHeader,
  AddWritePermOfBrokerResponseHeader,
  RequestCode,
  WipeWritePermOfBrokerRequestHeader,
  WipeWritePermOfBrokerResponseHeader,
} from '@apogee/protocol'
import { CLUSTER_UPDATE, type Handler, handler, succeedWith } from '@apogee/remoting'
import type { NamesrvServices } from './services.ts'

/**
 * Handles the requests that stop producers from using a broker, and that allow it again: WIPE_WRITE_PERM_OF_BROKER,
 * ADD_WRITE_PERM_OF_BROKER.
 */
export function writePermHandlers({ routes, log }: NamesrvServices): Handler[] {
  return [
    handler({
      code: RequestCode.WIPE_WRITE_PERM_OF_BROKER,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      audited: auditedFields('brokerName'),
      header: WipeWritePermOfBrokerRequestHeader,
      async handle({ header: { brokerName }, connection: { remoteAddress } }) {
        const remembered = routes.change((table) => table.keyQueues.drain(brokerName))
        const topics = routes.change((table) => table.wipeWritePerm(brokerName)) || remembered
        await routes.applied()
        log.info(
          { event: 'write_perm_wiped', brokerName, topics, remoteAddress },
          'The write permission of a broker was removed from the routes of its topics',
        )
        return succeedWith(WipeWritePermOfBrokerResponseHeader, { wipeTopicCount: topics })
      },
    }),
    handler({
      code: RequestCode.ADD_WRITE_PERM_OF_BROKER,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      audited: auditedFields('brokerName'),
      header: AddWritePermOfBrokerRequestHeader,
      async handle({ header: { brokerName }, connection: { remoteAddress } }) {
        const topics = routes.change((table) => table.addWritePerm(brokerName))
        await routes.applied()
        log.info(
          { event: 'write_perm_added', brokerName, topics, remoteAddress },
          'The write permission of a broker was added to the routes of its topics',
        )
        return succeedWith(AddWritePermOfBrokerResponseHeader, { addTopicCount: topics })
      },
    }),
  ]
}
