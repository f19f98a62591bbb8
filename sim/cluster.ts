import { Admin } from '@apogee/admin'
import type { BrokerConfigValues } from '@apogee/broker'
import {
  brokerHost,
  NAMESRV_PORT,
  nameServerHost,
  type ServerOptions,
  ServerWorld,
} from '@apogee/broker/testing'
import type { Aged, Aging } from './aging.ts'
import { BrokerProcess } from './broker-process.ts'
import type { Plan } from './plan.ts'
import { Trace } from './trace.ts'
import { WallClocks } from './wall-clocks.ts'

export const PEER_PORT = 40_911

const BACKUP_MS = 1500

const VALUES: Partial<BrokerConfigValues> = {
  cleanResourceInterval: 1000,
  haAllowedPeers: '10.0.0.0/16',
  transactionTimeOut: 2000,
  transactionCheckInterval: 5000,
  flushDiskType: 'SYNC_FLUSH',
}

/** The part of a plan that decides which servers there are. */
type Servers = Pick<
  Plan,
  'brokers' | 'faults' | 'fileSize' | 'hasNames' | 'hasWitness' | 'messageMax' | 'seed' | 'shape'
> &
  Aged

/** The servers of one plan. Their processes are started again when they end. */
export class Cluster extends ServerWorld {
  readonly trace: Trace
  readonly wallClocks: WallClocks
  readonly brokers: BrokerProcess[]
  /** Not among `brokers`. */
  readonly witness: BrokerProcess | null
  readonly admin: Admin
  /** Address of each member of a Raft group, by member id; empty for other clusters. */
  readonly group: Readonly<Record<string, string>>
  /** The present address of each NameServer's machine. */
  readonly nameServerAddresses: string[] = [nameServerHost(1), nameServerHost(2)]
  readonly aging: Aging | undefined
  private readonly hasNames: boolean
  /** How often a machine has got a new address. */
  private moves = 0
  /** Starts a consumer, for the first time or after `killConsumer`. */
  startConsumer: (place: number) => void = () => {}
  /** Size of the body of the next message that any producer sends; 0: the producer decides. */
  nextBodyBytes = 0

  constructor(
    plan: Servers,
    changes: Partial<BrokerConfigValues> = {},
    namesrv: ServerOptions['namesrv'] = {},
  ) {
    const sizes = { mappedFileSizeCommitLog: plan.fileSize, maxMessageSize: plan.messageMax }
    const values = { ...VALUES, ...sizes, ...changes }
    super(plan.seed, { nameServers: [nameServerHost(1), nameServerHost(2)], namesrv, values })
    this.hasNames = plan.hasNames
    const { clock } = this.world
    this.aging = plan.aging
    if (this.aging !== undefined) clock.runFor(this.aging.uptimeMs)
    const trace = new Trace(() => clock.monotonicMs())
    this.trace = trace
    this.wallClocks = new WallClocks(clock)
    // Damage needs other copies, which a master and its slave do not have, nor a group that loses a whole disk besides.
    const isDamagedByCuts =
      plan.shape === 'dledger' &&
      !plan.hasWitness &&
      plan.faults.every(({ kind }) => !/lost-disk|store/.test(kind))
    this.brokers = Array.from({ length: plan.brokers }, (_, place) => {
      const node = this.node(brokerHost(place + 1), role(plan, place))
      return new BrokerProcess(`b${place}`, node, { clock, isDamagedByCuts, trace })
    })
    this.witness = plan.hasWitness ? this.brokers.pop()! : null
    this.publishNames()
    this.group = plan.shape === 'dledger' ? peersOf(plan) : {}
    const env = this.world.host('10.0.2.200').boot()
    this.admin = Admin.connect({ namesrvAddrs: this.nameservers }, env)
  }

  override get nameservers(): string[] {
    return this.hasNames
      ? [0, 1].map((place) => `ns${place}.test:${NAMESRV_PORT}`)
      : super.nameservers
  }

  /** Every process that a fault can hit. */
  get members(): BrokerProcess[] {
    return this.witness === null ? this.brokers : [...this.brokers, this.witness]
  }

  /** Starts all servers. In an aged cluster, the system queues and those of `agedTopics` begin at large offsets. */
  start(agedTopics: readonly string[] = []): void {
    for (const host of this.nameServerAddresses) void this.bootNameServer(host)
    const startBrokers = (): void => {
      for (const broker of this.members) broker.start()
    }
    if (this.aging === undefined) startBrokers()
    else void this.aging.writeStores(this.brokers, agedTopics).then(startBrokers)
  }

  /** Adds a broker on a new machine, without starting it. */
  addBroker(values: Partial<BrokerConfigValues>): BrokerProcess {
    const place = this.brokers.length
    const deps = { clock: this.world.clock, isDamagedByCuts: false, trace: this.trace }
    this.brokers.push(
      new BrokerProcess(`b${place}`, this.node(brokerHost(place + 1), values), deps),
    )
    return this.brokers[place]!
  }

  /** Kills a NameServer. Returns the function that starts it again. */
  killNameServer(place: number): () => void {
    this.world.host(this.nameServerAddresses[place]!).kill()
    return () => void this.bootNameServer(this.nameServerAddresses[place]!)
  }

  /** Lets a NameServer's machine vanish: no connection closes. Returns the function that starts it at a new address. */
  moveNameServer(place: number): () => void {
    this.world.host(this.nameServerAddresses[place]!).cutPower()
    this.nameServerAddresses[place] = `10.0.3.${++this.moves}`
    this.publishNames()
    return this.killNameServer(place)
  }

  /** Does the same to a broker, which takes its disk with it. */
  moveBroker(process: BrokerProcess): () => void {
    const bindAddress = `10.0.3.${++this.moves}`
    process.hold('power-cut')
    this.world.moveHost(process.address, bindAddress)
    process.node = this.node(bindAddress, { ...process.values, bindAddress })
    this.publishNames()
    return () => process.release()
  }

  private publishNames(): void {
    const { network } = this.world
    for (const { address, name } of this.members) network.setName(`${name}.test`, [address])
    for (const [place, address] of this.nameServerAddresses.entries()) {
      network.setName(`ns${place}.test`, [address])
    }
  }

  /** Makes a backup of every broker now, and again from time to time. */
  backUp(): void {
    for (const broker of this.members) broker.backUp()
    this.world.clock.after(BACKUP_MS, () => this.backUp())
  }

  /** Stops the machine of a consumer. */
  killConsumer(place: number): void {
    this.world.host(consumerHost(place)).kill()
  }

  /** Returns the brokers that accept messages at the moment. */
  get masters(): BrokerProcess[] {
    return this.brokers.filter((one) => {
      const services = one.isUp ? one.broker?.services : null
      // A master with a `startTruncation` restarts in place before it serves.
      if (services?.config.values.brokerId !== 0 || services.startTruncation !== null) return false
      return services.ha.raft === null || services.ha.raft.isSoleLeader
    })
  }

  /** Returns the broker that a fault hits. A negative `place` means the current master. */
  target(place: number): BrokerProcess {
    return (place < 0 ? this.masters[0] : this.members[place]) ?? this.brokers[0]!
  }

  /** Asks the leader of a Raft group to change its members to `goal`. Does nothing when there is no leader. */
  changeMembers(goal: Readonly<Record<string, string>>): void {
    if (Object.keys(goal).length === 0) return
    this.masters[0]?.broker?.services?.ha.raft?.node.reconfigure(goal)
  }

  /** The lowest number of voters in the configuration of any running member of the Raft group. */
  get votersMin(): number {
    const sizes = this.members.map(({ broker }) => {
      return broker?.services?.ha.raft?.node.membership.voters.length ?? 0
    })
    return Math.min(this.brokers.length, ...sizes.filter((size) => size > 0))
  }

  /** True when all members of the Raft group are back. */
  get isGroupWhole(): boolean {
    const members = this.masters[0]?.broker?.services?.ha.raft?.node.membership
    return members?.goal === undefined && members?.voters.length === this.members.length
  }
}

export function consumerHost(place: number): string {
  return `10.0.2.${place + 11}`
}

function peersOf({ brokers, hasNames }: Servers): Record<string, string> {
  const places = Array.from({ length: brokers }, (_, place) => place)
  const hostOf = (place: number): string => (hasNames ? `b${place}.test` : brokerHost(place + 1))
  return Object.fromEntries(places.map((place) => [`n${place}`, `${hostOf(place)}:${PEER_PORT}`]))
}

function role(plan: Servers, place: number): Partial<BrokerConfigValues> {
  const { shape } = plan
  if (shape === 'multi-master') return { brokerName: `broker-${place}` }
  if (shape === 'dledger') {
    const peers = Object.entries(peersOf(plan)).map(([id, address]) => `${id}-${address}`)
    const member = {
      enableDLegerCommitLog: true,
      dLegerPeers: peers.join(';'),
      dLegerSelfId: `n${place}`,
      ...(plan.hasWitness && { dLegerWitnesses: 'n2' }),
    }
    // The names in dLegerPeers must be enough for a member to be let in.
    return plan.hasNames ? { ...member, haAllowedPeers: '127.0.0.1' } : member
  }
  if (place > 0) return { brokerRole: 'SLAVE', brokerId: place }
  return { brokerRole: shape === 'sync-replica' ? 'SYNC_MASTER' : 'ASYNC_MASTER' }
}
