import {
  hindersTakeOver,
  type SendObstacle,
  sendObstacleOf,
} from '../../operations/send-obstacles.ts'
import type { BrokerStatus } from '../../operations/where.ts'
import { brokerTarget, type Check, problem, warning } from './check.ts'

const ID = 'write-permission'
/** The checks that may already have reported the same cause. */
const RELATED: readonly string[] = [ID, 'disk', 'replication']

type Member = BrokerStatus & { readonly config: ReadonlyMap<string, string> }

const HINTS: Partial<Record<SendObstacle['kind'], string>> = {
  disk: 'free disk space or repair the disk; its log has the details',
  setting: 'change that setting, unless the broker is drained on purpose',
  replicas: 'start or repair its replicas',
}

/** Reports masters that reject sends, and Raft followers that would, unless an `earlier` check has found a cause. */
export function checkSends(
  members: readonly Member[],
  earlier: readonly Check[],
  nowMs: number,
): Check[] {
  const obstacleOf = (one: Member): SendObstacle | null =>
    sendObstacleOf(one, { config: one.config, nowMs })
  const failed = earlier.filter(
    ({ id, status }) =>
      RELATED.includes(id) && (status === 'problem' || (id === ID && status === 'warning')),
  )
  return members.flatMap((one) => {
    const target = brokerTarget(one)
    const obstacle = obstacleOf(one)
    const hint = obstacle && HINTS[obstacle.kind]
    const names = one.brokerId === 0 ? [target, one.brokerName] : [target]
    if (!hint || failed.some((check) => names.includes(check.target))) return []
    const report = obstacle.kind === 'setting' ? warning : problem
    if (one.brokerId === 0) return report(ID, target, `rejects sends: ${obstacle.reason}`, hint)
    const leader = members.find(
      (other) => other.brokerName === one.brokerName && other.brokerId === 0,
    )
    const isFollower = leader?.runtime && one.runtime!.has('raftRole')
    if (!isFollower || !hindersTakeOver(obstacle, obstacleOf(leader))) return []
    return report(ID, target, `would reject sends as the leader: ${obstacle.reason}`, hint)
  })
}
