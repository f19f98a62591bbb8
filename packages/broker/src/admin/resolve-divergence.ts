import { ApogeeRequestCode, GiveUpDivergedLogRequestHeader, ResponseCode } from '@apogee/protocol'
import { CLUSTER_UPDATE, type Handler, handler, refuse, success } from '@apogee/remoting'
import type { HaServices } from '../replication/ha-services.ts'

/** GIVE_UP_DIVERGED_LOG, which Apache's broker does not have. In a Raft group, `slaveId` names the member that is kept. */
export function divergenceHandlers({ ha }: { ha: HaServices }): Handler[] {
  return [
    handler({
      code: ApogeeRequestCode.GIVE_UP_DIVERGED_LOG,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      header: GiveUpDivergedLogRequestHeader,
      handle: ({ header }) => {
        const { from, slaveId } = header
        const refusal =
          ha.raft === null ? ha.conflicts.discardOwnSide(slaveId, from) : ha.discardLogFor(slaveId)
        return refusal === null ? success() : refuse(ResponseCode.SYSTEM_ERROR, refusal)
      },
    }),
  ]
}
