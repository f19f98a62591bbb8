import type { Logger } from '@apogee/base'
import type { Clock } from '@apogee/env'
import { ApogeeRequestCode, ResponseCode } from '@apogee/protocol'
import { CLUSTER_UPDATE, type Handler, handler, refuse, success } from '@apogee/remoting'
import type { TableFile } from '../persist/table-file.ts'
import type { LogBreaks } from '../position/log-breaks.ts'
import { type LostOffsetsDeps, lowerLostOffsets } from '../position/lost-offsets.ts'
import type { HaServices } from '../replication/ha-services.ts'

interface AcceptLossDeps extends LostOffsetsDeps {
  files: Record<'logBreaks' | 'offsets' | 'slaveOffsets', TableFile>
  logBreaks: LogBreaks
  clock: Clock
  ha: Pick<HaServices, 'raft'>
  log: Logger
}

const NOT_STALE = 'RAFT_NOT_STALE: no witness keeps this member from becoming the leader'

/** ACCEPT_RAFT_LOSS lets a stale data member ask for the vote of a witness. It responds before the election. */
export function acceptLossHandler(deps: AcceptLossDeps): Handler {
  const { clock, files, ha, log, logBreaks, offsets } = deps
  return handler({
    code: ApogeeRequestCode.ACCEPT_RAFT_LOSS,
    lane: 'admin',
    access: CLUSTER_UPDATE,
    header: {},
    handle: async ({ connection: { remoteAddress } }) => {
      const node = ha.raft?.node
      if (!node?.admission.witnesses.isStale) return refuse(ResponseCode.SYSTEM_ERROR, NOT_STALE)
      const { witnesses } = node.admission
      log.warn(
        { event: 'raft_loss_accepted', remoteAddress, missingBytes: witnesses.missingBytes },
        'An operator accepted the loss of messages that this member lacks; it stands for election',
      )
      // Running consumers may have positions in the lost part, and may have committed them to this member.
      const { appended } = node.replication
      const stored = [...offsets.all()].flatMap(({ group, offsets: queues, topic }) =>
        Array.from(queues.entries(), ([queueId, offset]) => ({ group, topic, queueId, offset })),
      )
      lowerLostOffsets(deps, stored, appended)
      logBreaks.addLoss(appended, clock.wallMs())
      // After a crash, the member must not lead with the offsets that it had before.
      for (const file of [files.slaveOffsets, files.offsets, files.logBreaks]) {
        const error = await file.saveSoon()
        if (error !== null) throw error
      }
      witnesses.acceptLoss()
      return success()
    },
  })
}
