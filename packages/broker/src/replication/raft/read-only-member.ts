import type { Clock } from '@apogee/env'
import { KVTable, RequestCode, SEND_OBSTACLE_KEY } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import { query } from '../../peers/queries.ts'

const ASK_MS = 1000
const TIMEOUT_MS = 3000

export interface ReadOnlyMemberDeps {
  clock: Clock
  replicas: Pick<RemotingClient, 'invoke'>
  sendObstacle: () => { readonly kind: string; readonly reason: string } | null
}

/**
 * Keeps a follower whose settings reject sends from taking over. A group that is drained on purpose must still transfer its
 * leadership, so this does not apply while the leader's settings reject sends too.
 */
export class ReadOnlyMember {
  private readonly deps: ReadOnlyMemberDeps
  private isLeaderReadOnly = false
  private askAtMs = 0

  constructor(deps: ReadOnlyMemberDeps) {
    this.deps = deps
  }

  /** Returns why this follower declines leadership; null if it does not. */
  deferral(leaderAddress: string | null): string | null {
    const obstacle = this.deps.sendObstacle()
    if (obstacle?.kind !== 'setting') {
      this.isLeaderReadOnly = false
      return null
    }
    if (leaderAddress !== null && this.deps.clock.monotonicMs() >= this.askAtMs)
      void this.ask(leaderAddress)
    return this.isLeaderReadOnly
      ? null
      : `this member would reject sends, because ${obstacle.reason}`
  }

  private async ask(address: string): Promise<void> {
    const { clock, replicas } = this.deps
    this.askAtMs = Number.POSITIVE_INFINITY
    const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
    const info = await query(replicas, address, request, KVTable, TIMEOUT_MS)
    this.askAtMs = clock.monotonicMs() + ASK_MS
    // A leader of an earlier version does not report this, and its group behaves as before.
    if (info !== null)
      this.isLeaderReadOnly = info.table.get(SEND_OBSTACLE_KEY)?.startsWith('setting') ?? true
  }
}
