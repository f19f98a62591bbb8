import type { Clock } from '@apogee/env'
import { ApogeeRequestCode, GiveUpDivergedLogRequestHeader, ResponseCode } from '@apogee/protocol'
import { CLUSTER_UPDATE, type Handler, handler, refuse, success } from '@apogee/remoting'
import type { BrokerConfig } from '../config/broker-config.ts'
import { followerId } from '../config/raft-group.ts'
import type { TableFile } from '../persist/table-file.ts'
import type { LogBreaks } from '../position/log-breaks.ts'
import { type LostOffsetsDeps, lowerLostOffsets } from '../position/lost-offsets.ts'
import type { HaServices } from '../replication/ha-services.ts'
import type { RaftMember } from '../replication/raft/raft-member.ts'

interface DivergenceDeps extends LostOffsetsDeps {
  clock: Clock
  config: BrokerConfig
  files: Record<'logBreaks' | 'offsets' | 'slaveOffsets', TableFile>
  ha: HaServices
  logBreaks: LogBreaks
}

/**
 * GIVE_UP_DIVERGED_LOG, which Apache's broker does not have. In a Raft group, `slaveId` names the member that is kept. That
 * member gets the request first, and then the members that discard their logs.
 */
export function divergenceHandlers(deps: DivergenceDeps): Handler[] {
  const { config, ha } = deps
  return [
    handler({
      code: ApogeeRequestCode.GIVE_UP_DIVERGED_LOG,
      lane: 'admin',
      access: CLUSTER_UPDATE,
      header: GiveUpDivergedLogRequestHeader,
      handle: ({ header }) => {
        const { from, slaveId } = header
        if (ha.raft !== null && slaveId === followerId(config.values.dLegerSelfId)) {
          return recordFork(deps, ha.raft).then(() => success())
        }
        const refusal =
          ha.raft === null ? ha.conflicts.discardOwnSide(slaveId, from) : ha.discardLogFor(slaveId)
        return refusal === null ? success() : refuse(ResponseCode.SYSTEM_ERROR, refusal)
      },
    }),
  ]
}

/** Running consumers may have positions from the discarded logs, unless the kept log is already serving them. */
async function recordFork(deps: DivergenceDeps, { node }: RaftMember): Promise<void> {
  const { clock, files, logBreaks, slaveOffsets } = deps
  const fork = node.admission.problems.forkOf(node.logs.summary)
  if (fork === null || node.leader !== null) return
  // This member's own offsets count its own messages. Those that it holds for a leader may come from either side.
  lowerLostOffsets(deps, [...slaveOffsets.all()], fork)
  logBreaks.addFork(fork, clock.wallMs())
  for (const file of [files.slaveOffsets, files.offsets, files.logBreaks]) {
    const error = await file.saveSoon()
    if (error !== null) throw error
  }
}
