import {
  GIVE_UP_DIVERGED_LOG,
  GiveUpDivergedLogRequestHeader,
  ResponseCode,
} from '@apogee/protocol'
import { type Handler, handler, refuse, success } from '@apogee/remoting'
import type { HaServices } from '../replication/ha-services.ts'
import { ADMIN } from './admin-common.ts'

/** GIVE_UP_DIVERGED_LOG, which Apache's broker does not have. */
export function divergenceHandlers({ ha }: { ha: HaServices }): Handler[] {
  if (ha.group !== null) return []
  return [
    handler({
      ...ADMIN,
      code: GIVE_UP_DIVERGED_LOG,
      header: GiveUpDivergedLogRequestHeader,
      handle: ({ header }) => {
        const refusal = ha.conflicts.giveUp(header.slaveId, header.from)
        return refusal === null ? success() : refuse(ResponseCode.SYSTEM_ERROR, refusal)
      },
    }),
  ]
}
