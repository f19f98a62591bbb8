import { brokerLabel, shellWord } from '@apogee/base'
import { ApogeeRequestCode } from '@apogee/protocol'
import { parseAddress } from '@apogee/remoting'
import { AdminError, AdminErrorCode, usageError } from '../admin-error.ts'
import type { AdminTransport } from '../transport/admin-transport.ts'
import { BrokerOperations } from './broker-operations.ts'
import { ClusterOperations } from './cluster-operations.ts'
import { leastStale, type StaleMember } from './raft-loss.ts'
import { peersText, type RaftMember, raftMembers, witnessStates } from './raft-peers.ts'
import {
  lostSends,
  removalObstacle,
  type SetMembersOptions,
  unfinishedChange,
  wantedMembers,
} from './raft-resize.ts'
import {
  hindersTakeOver,
  readSendFacts,
  type SendObstacle,
  sendObstacleOf,
} from './send-obstacles.ts'
import { requirePrimary } from './standby/site-status.ts'
import { wait } from './wait.ts'
import type { BrokerTarget } from './where.ts'

const LEAD_MS = 15_000
/** Time for a group that has lost its leader to elect another one. */
const ELECTION_MS = 3000
const POLL_MS = 200
const KEY = 'dLegerPeers'
const PREFERRED = 'preferredLeaderId'
/** The errors that no wait ends. */
const LASTING: readonly AdminErrorCode[] = [
  AdminErrorCode.ABORTED,
  AdminErrorCode.NO_PERMISSION,
  AdminErrorCode.NOT_SUPPORTED,
]

/** Reads and changes the members of Raft groups, and chooses their leaders. */
export class RaftOperations {
  private readonly transport: AdminTransport
  private readonly cluster: ClusterOperations
  private readonly brokers: BrokerOperations

  constructor(transport: AdminTransport, cluster: ClusterOperations, brokers: BrokerOperations) {
    this.transport = transport
    this.cluster = cluster
    this.brokers = brokers
  }

  /**
   * Returns the members of a group. Rejects with ADMIN_BROKER_NOT_FOUND when the group has no leader for several seconds,
   * and with ADMIN_NOT_SUPPORTED when the broker is not in a Raft group.
   */
  async members(brokerName: string): Promise<RaftMember[]> {
    const { said } = await this.leader(brokerName)
    const now = raftMembers(said.get('raftMembers'))
    const goal = said.get('raftGoal') ? raftMembers(said.get('raftGoal')) : now
    const learners = new Set(said.get('raftLearners')?.split(','))
    const stored = storedOf(said)
    const end = Number(said.get('commitLogMaxOffset'))
    const roleOf = (id: string): RaftMember['role'] => {
      if (id === said.get('raftLeader')) return 'leader'
      if (!goal.has(id)) return 'leaving'
      return now.has(id) && !learners.has(id) ? 'follower' : 'joining'
    }
    return [...new Map([...goal, ...now])].map(([id, peerAddress]) => {
      const has = id === said.get('raftLeader') ? String(end) : stored.get(id)
      const behindBytes = has === undefined ? null : Math.max(0, end - Number(has))
      const role = roleOf(id)
      const member = { id, name: brokerLabel(brokerName, 0, id), role, peerAddress, behindBytes }
      const state = witnessStates(said).get(id)
      if (state !== undefined) {
        const kind = learners.has(id) ? 'learner' : 'follower'
        const raftRole = state === 'unreachable' ? null : kind
        const witness = { ...member, raftRole, isWitness: true, behindBytes: null } as const
        return { ...witness, state: role === 'leaving' ? role : state }
      }
      if (has === undefined) return { ...member, raftRole: null, state: 'unreachable' }
      if (role === 'leader' || role === 'follower')
        return { ...member, raftRole: role, state: 'up' }
      const isVoter = now.has(id) && !learners.has(id)
      return { ...member, raftRole: isVoter ? 'follower' : 'learner', state: role }
    })
  }

  /** Returns the brokerName of the only Raft group. Rejects with ADMIN_USAGE when there is none, or several. */
  async onlyRaftGroup(): Promise<string> {
    const { results } = await this.cluster.status()
    requirePrimary(results)
    const members = results.filter(({ runtime }) => runtime?.has('raftMembers'))
    const names = [...new Set(members.map(({ brokerName }) => brokerName))]
    if (names.length > 1)
      throw usageError(`there are several Raft groups: use -b to select one of ${names.join(', ')}`)
    if (names.length === 0) throw usageError('no Raft broker is registered and responding')
    // A change must not go to the wrong Raft group only because the right one is silent.
    const silent = results.find(
      ({ brokerName }) =>
        !results.some((one) => one.brokerName === brokerName && one.runtime !== null),
    )
    if (silent === undefined) return names[0]!
    throw usageError(
      `${silent.brokerName} is not responding and may also be a Raft group: use -b to select the group`,
    )
  }

  /**
   * Adds a broker to a group. It becomes a voter after catching up with the log. Resolves when the group has accepted the
   * change, which then survives a leader change. Resolves to false if the broker is already a member or is joining.
   * Rejects with ADMIN_USAGE when the address is not "host:port".
   */
  async add(brokerName: string, id: string, peerAddress: string): Promise<boolean> {
    if (parseAddress(peerAddress) === null)
      throw usageError(`${peerAddress} is not of the form host:port`)
    return await this.change(brokerName, (members) => members.set(id, peerAddress))
  }

  /**
   * Removes a broker from a group. A leader transfers leadership first. Rejects with ADMIN_REFUSED if the remaining members
   * would accept no sends.
   */
  async remove(brokerName: string, id: string): Promise<void> {
    const current = await this.members(brokerName)
    const staying = current.filter((one) => one.id !== id && one.role !== 'leaving')
    const wanted = new Map(staying.map((one) => [one.id, one.peerAddress]))
    const lost = lostSends(current, wanted, await this.obstacles(brokerName))
    if (lost !== null) {
      const message = `${brokerLabel(brokerName, 0, id)} cannot be removed: ${lost}`
      const hint = 'repair those members, or add another one first'
      throw new AdminError(AdminErrorCode.REFUSED, message, { hint })
    }
    await this.change(brokerName, (members) => {
      if (!members.delete(id)) throw noMember(brokerName, id, members)
    })
  }

  /**
   * Changes the membership to `peers`, in `dLegerPeers` format, and waits for completion. The operation is idempotent and
   * continues across elections. Rejects with ADMIN_BUSY on timeout; a change that was already accepted still takes
   * effect.
   */
  async setMembers(brokerName: string, peers: string, options: SetMembersOptions): Promise<void> {
    const { clock } = this.transport
    const wanted = wantedMembers(peers)
    const endMs = clock.monotonicMs() + options.timeoutMs
    for (;;) {
      const awaited = await this.stepTowards(brokerName, wanted, options).catch(
        (error: unknown) => {
          if (!(error instanceof AdminError) || LASTING.includes(error.code)) throw error
          return error.message
        },
      )
      if (awaited === null) return
      if (clock.monotonicMs() >= endMs) {
        const message = `the members of ${brokerName} do not match the list yet: ${awaited}`
        const hint = `\`apogee broker members -b ${shellWord(brokerName)}\` shows whether the change is progressing`
        throw new AdminError(AdminErrorCode.BUSY, message, { hint, retriable: true })
      }
      options.progress?.(awaited)
      await wait(clock, POLL_MS, options.signal)
    }
  }

  /** Orders the change if that is safe. Resolves to what has to be waited for, or to null when the change is done. */
  private async stepTowards(
    brokerName: string,
    wanted: ReadonlyMap<string, string>,
    { lingerMs = 0, signal, skipsCatchUp = false }: SetMembersOptions,
  ): Promise<string | null> {
    const members = await this.members(brokerName)
    const isRemoval = members.some(({ id }) => !wanted.has(id))
    const obstacles = isRemoval ? await this.obstacles(brokerName) : new Map<string, null>()
    const obstacle = removalObstacle(members, wanted) ?? lostSends(members, wanted, obstacles)
    if (obstacle !== null) return obstacle
    const leaders = obstacles.get(members.find(({ role }) => role === 'leader')?.id ?? '') ?? null
    const successor = members.find(
      ({ id, role }) =>
        role === 'follower' &&
        wanted.has(id) &&
        !hindersTakeOver(obstacles.get(id) ?? null, leaders),
    )
    const isLeaderLeaving = members.some(({ id, role }) => role === 'leader' && !wanted.has(id))
    if (isLeaderLeaving && successor !== undefined && lingerMs > 0) {
      await this.lead(brokerName, successor.id)
      await wait(this.transport.clock, lingerMs, signal)
      return 'the leadership has just been transferred'
    }
    const isOrdered = await this.change(brokerName, (goal) => {
      for (const id of goal.keys()) if (!wanted.has(id)) goal.delete(id)
      for (const [id, address] of wanted) goal.set(id, address)
    })
    return unfinishedChange(
      isOrdered ? await this.members(brokerName) : members,
      wanted,
      skipsCatchUp,
    )
  }

  /**
   * Transfers leadership to a member by temporarily setting `preferredLeaderId`. Rejects with ADMIN_REFUSED if another
   * running member is the preferred leader, because it would take leadership back.
   */
  async lead(brokerName: string, id: string): Promise<void> {
    const { said, target } = await this.leader(brokerName)
    const members = raftMembers(said.get('raftMembers'))
    if (!members.has(id)) throw noMember(brokerName, id, members)
    if (witnessStates(said).has(id)) throw usageError(`${id} is a witness, which cannot lead`)
    if (said.get('raftLeader') === id) return
    if (said.get('raftLeader') === '') {
      const message = `${brokerName} is electing a leader: retry the command`
      throw new AdminError(AdminErrorCode.BUSY, message, { retriable: true })
    }
    const obstacles = await this.obstacles(brokerName)
    const isHindered = (one: string): boolean =>
      hindersTakeOver(obstacles.get(one) ?? null, obstacles.get(said.get('raftLeader')!) ?? null)
    if (isHindered(id)) throw cannotTakeOver(brokerName, id, obstacles.get(id)!)
    const { results: configs } = await this.brokers.config({ brokerName })
    const configOf = (self: string | undefined): ReadonlyMap<string, string> | undefined =>
      configs.find(({ value }) => value.get('dLegerSelfId') === self)?.value
    const running = runningMembers(said)
    // The new leader follows its own configuration.
    const preferred = configOf(id)?.get(PREFERRED) ?? ''
    const first = preferred
      .split(';')
      .find((one) => one === id || (running.includes(one) && !isHindered(one)))
    if (first !== undefined && first !== id) throw takesOverAgain(brokerName, id, first, preferred)
    const where = { brokerAddr: target.address }
    const before = configOf(said.get('raftLeader'))?.get(PREFERRED) ?? ''
    // A transport that takes a stalled leader for hung would not even send the request that restores the setting.
    const brokers = new BrokerOperations(this.transport.patient(), this.cluster)
    try {
      // A request that times out can still take effect.
      await brokers.setConfig(where, new Map([[PREFERRED, id]]))
      await this.untilLed(brokers, target, id)
    } finally {
      await brokers.setConfig(where, new Map([[PREFERRED, before]]), true)
    }
  }

  /** Returns the member that `acceptLoss` would make the leader. Rejects with ADMIN_REFUSED when there is none. */
  async staleMember(brokerName: string): Promise<StaleMember> {
    return leastStale(brokerName, await this.brokers.status({ brokerName }))
  }

  /**
   * Lets the `staleMember` lead, which loses the acknowledged messages that it lacks. Resolves to that member once it
   * is the registered leader. Rejects with ADMIN_BUSY if it is not elected.
   */
  async acceptLoss(brokerName: string): Promise<StaleMember> {
    const { clock } = this.transport
    const member = await this.staleMember(brokerName)
    const request = { code: ApogeeRequestCode.ACCEPT_RAFT_LOSS, header: {}, values: {} }
    await this.transport.call(member.address, request)
    const endMs = clock.monotonicMs() + LEAD_MS
    while (clock.monotonicMs() < endMs) {
      const all = await this.cluster.brokers()
      if (all.some((one) => one.brokerId === 0 && one.address === member.address)) return member
      await wait(clock, POLL_MS)
    }
    const message = `${member.name} has not become the leader within ${LEAD_MS / 1000} s`
    throw new AdminError(AdminErrorCode.BUSY, message, { hint: 'run `apogee doctor`' })
  }

  /** Returns why each responding member would reject sends as the leader, by id. */
  private async obstacles(brokerName: string): Promise<Map<string, SendObstacle | null>> {
    // A hung member must not delay its own removal, or be reported as a missing broker.
    const brief = this.transport.sparing(this.transport.timeoutMs)
    brief.scope = null
    const members = (await this.cluster.brokers()).filter((one) => one.brokerName === brokerName)
    const { results } = await new ClusterOperations(brief).withRuntimes(members)
    const facts = await readSendFacts(brief, results)
    return new Map(
      results.flatMap(({ address, runtime }) => {
        const own = facts.get(address)
        const id = own?.config?.get('dLegerSelfId')
        // Only a member's own state matters, so the leader is checked like a follower.
        return id === undefined
          ? []
          : [[id, sendObstacleOf({ brokerId: 1, runtime }, own)] as const]
      }),
    )
  }

  private async untilLed(
    brokers: BrokerOperations,
    { address, brokerName }: BrokerTarget,
    id: string,
  ): Promise<void> {
    const { clock } = this.transport
    const endMs = clock.monotonicMs() + LEAD_MS
    for (;;) {
      const { results } = await brokers.status({ brokerAddr: address })
      if (results[0]?.value.get('raftLeader') === id) return
      if (clock.monotonicMs() > endMs) {
        const message = `the leadership transfer to ${brokerLabel(brokerName, 0, id)} timed out after ${LEAD_MS / 1000} s`
        const hint =
          'a member can become the leader once it is running and has caught up: see broker members'
        throw new AdminError(AdminErrorCode.BUSY, message, { hint, retriable: true })
      }
      await wait(clock, POLL_MS)
    }
  }

  /** Changes the members of a group. Resolves to false when `edit` changes nothing. */
  private async change(
    brokerName: string,
    edit: (members: Map<string, string>) => void,
  ): Promise<boolean> {
    const { said, target } = await this.leader(brokerName)
    const members = raftMembers(said.get('raftGoal') || said.get('raftMembers'))
    const before = peersText(members)
    edit(members)
    const text = peersText(members)
    if (text === before) return false
    await this.brokers.setConfig({ brokerAddr: target.address }, new Map([[KEY, text]]))
    return true
  }

  private async leader(
    brokerName: string,
  ): Promise<{ target: BrokerTarget; said: ReadonlyMap<string, string> }> {
    const target = await this.master(brokerName)
    const { results } = await this.brokers.status({ brokerAddr: target.address })
    const said = results[0]!.value
    if (said.has('raftMembers')) return { target, said }
    const message = `${brokerName} is not a Raft group: it has a fixed master`
    throw new AdminError(AdminErrorCode.NOT_SUPPORTED, message, { address: target.address })
  }

  /** Returns the master of these brokers. While they elect one, only the others are registered: waits for a moment then. */
  private async master(brokerName: string): Promise<BrokerTarget> {
    const { clock } = this.transport
    const endMs = clock.monotonicMs() + ELECTION_MS
    while (clock.monotonicMs() < endMs) {
      const all = await this.cluster.targets({ brokerName }, true)
      const master = all.find(({ brokerId }) => brokerId === 0)
      if (master !== undefined) return master
      requirePrimary(all)
      await wait(clock, POLL_MS)
    }
    throw await this.noMaster(brokerName)
  }

  /** Says which brokers must run when a Raft group has no master: its followers know the members. */
  private async noMaster(brokerName: string): Promise<AdminError> {
    const { results } = await this.brokers.status({ brokerName })
    const known = results.map(({ value }) => raftMembers(value.get('raftMembers')))
    const members = known.find(({ size }) => size > 0)
    if (members === undefined) {
      const message = `no master named ${brokerName} is registered`
      return new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { retriable: true })
    }
    const message = `${brokerName} has no leader: it elects one when a quorum of its members is running (${peersText(members)})`
    const hint = `\`apogee broker epochs -b ${shellWord(brokerName)}\` shows which of them respond`
    const text = [message, ...results.flatMap(({ value }) => raftProblems(value))].join('. ')
    return new AdminError(AdminErrorCode.BROKER_NOT_FOUND, text, { hint, retriable: true })
  }
}

/** Returns why a group is not whole, each reason with its code. `said` is what one of its brokers tells about itself. */
export function raftProblems(said: ReadonlyMap<string, string>): string[] {
  return [...said].filter(([key]) => key.startsWith('raftProblem_')).map(([, text]) => text)
}

/** How much of the log each member has stored from which the leader hears. */
function storedOf(said: ReadonlyMap<string, string>): Map<string, string> {
  return new Map(said.get('raftStored')?.split(',').map(pair))
}

/** Returns the ids of the leader and of the members from which it hears. `said` is what the leader tells about itself. */
export function runningMembers(said: ReadonlyMap<string, string>): string[] {
  return [said.get('raftLeader')!, ...storedOf(said).keys()]
}

function cannotTakeOver(brokerName: string, id: string, obstacle: SendObstacle): AdminError {
  const message = `${brokerLabel(brokerName, 0, id)} cannot take over: ${obstacle.reason}`
  const hint = obstacle.kind === 'disk' ? 'repair or enlarge its disk' : 'change that setting first'
  return new AdminError(AdminErrorCode.REFUSED, message, { hint })
}

function takesOverAgain(
  brokerName: string,
  id: string,
  first: string,
  preferred: string,
): AdminError {
  const message = `${first} would take over from ${id} again, because ${brokerName} has preferredLeaderId=${preferred}`
  const hint = `change preferredLeaderId on all members of the Raft group; or stop ${brokerLabel(brokerName, 0, first)}, which transfers the leadership before it stops`
  return new AdminError(AdminErrorCode.REFUSED, message, { hint })
}

function pair(text: string): [string, string] {
  const [key = '', value = ''] = text.split('=')
  return [key, value]
}

function noMember(
  brokerName: string,
  id: string,
  members: ReadonlyMap<string, string>,
): AdminError {
  const message = `${brokerName} has no member ${id}: its members are ${[...members.keys()].join(', ')}`
  const hint = `\`apogee broker members -b ${shellWord(brokerName)}\` shows their addresses`
  return new AdminError(AdminErrorCode.BROKER_NOT_FOUND, message, { hint })
}
