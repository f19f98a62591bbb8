import { Prng } from '@apogee/base'
import { restoreBackup } from '@apogee/broker'
import { BACKUP_FOLDER, BackupMachine } from '@apogee/broker/testing'
import type { BrokerProcess } from '../broker-process.ts'
import { whole } from '../groups/figures.ts'
import { TOPIC } from '../names.ts'
import type { Applications } from './applications.ts'
import { CONSUME_GAP_MS, SEND_GAP_MS } from './gaps.ts'
import { ROUTE_CACHE_MS } from './java-client.ts'
import { CLIENTS, type Client, type Ledger } from './ledger.ts'
import { hitsProxy, pick, type Step } from './plan.ts'
import { logEndOf, type Replicas, type Topology } from './topology.ts'

interface Event extends Step {
  readonly prng: Prng
  readonly replicas: Replicas
  readonly master: BrokerProcess
}

/** Plays the steps of a plan. Each begins in a healthy cluster. */
export class Events {
  /** The topics to which a producer first sent during an outage. */
  readonly newTopics: Map<string, Client> = new Map()
  private readonly cluster: Topology
  private readonly applications: Applications
  private readonly ledger: Ledger
  /** The outages of a timed plan do not change any route. */
  private readonly isTimed: boolean

  constructor(cluster: Topology, applications: Applications, ledger: Ledger, isTimed: boolean) {
    this.isTimed = isTimed
    this.cluster = cluster
    this.applications = applications
    this.ledger = ledger
  }

  async play(step: Step): Promise<void> {
    const { cluster } = this
    const prng = new Prng(step.seed)
    const replicas = pick(prng, cluster.replicaSets)
    const event = { ...step, prng, replicas, master: cluster.masterOf(replicas)! }
    const isRaft = event.master.values.enableDLegerCommitLog === true
    cluster.trace.add('STEP', `${JSON.stringify(step)} at ${event.master.name}`)
    if (hitsProxy(step)) await this.hitProxy(event)
    else if (step.kind === 'add-queues') await this.addQueues(event.master)
    else if (step.kind === 'add-master') await this.addQueues(cluster.addMaster()[0]!)
    else if (step.kind === 'restore') await this.restore(event)
    else if (step.kind === 'found' && !isRaft) await this.found(event)
    else if (step.kind === 'stop') await this.stop(event, isRaft)
    else if (step.kind === 'kill-follower') await this.killFollower(event)
    else await this.kill(event, isRaft && (cluster.hasStableAddress || cluster.proxies !== null))
    await cluster.healthy()
    await cluster.sleep(prng.below(10_000))
  }

  private async addQueues(master: BrokerProcess): Promise<void> {
    const { cluster } = this
    master.start()
    await cluster.healthy()
    const queues = (master.broker!.services!.topics.select(TOPIC)?.writeQueueNums ?? 0) + 2
    this.ledger.queueChanges++
    await whole(cluster.admin.topics.create(TOPIC, { queues }, { brokerAddr: master.node.address }))
    await cluster.sleep(ROUTE_CACHE_MS)
  }

  private async stop(event: Event, isLeader: boolean): Promise<void> {
    if (isLeader) await this.forbidFailures('planned-stop', event)
    else if (this.hasOtherMaster) await this.forbidFailures('other-master', event)
    await this.cluster.terminate(event.master)
    await this.outage(event)
  }

  private async kill(event: Event, isStable: boolean): Promise<void> {
    if (isStable) await this.forbidFailures('failover', event)
    else if (this.hasOtherMaster) await this.forbidFailures('other-master', event)
    const resume = event.kind === 'hang' ? event.master.pause() : null
    if (resume === null) event.master.hold('kill')
    await Promise.all([this.outage(event, resume), isStable && this.checkResumption(event)])
  }

  /** Without a proxy, Java spends the whole timeout of a send on a master that does not respond. */
  private get hasOtherMaster(): boolean {
    return this.cluster.proxies !== null && this.cluster.replicaSets.length > 1
  }

  /** The load balancer has no health checks, so sends may fail while a proxy hangs. */
  private async hitProxy(event: Event): Promise<void> {
    const { applications, cluster } = this
    const { downMs, kind, prng } = event
    const proxy = pick(prng, cluster.proxies!.all)
    const { host, name } = proxy
    cluster.trace.add(name, kind)
    if (kind === 'hang-proxy') {
      host.pause()
      await cluster.sleep(downMs)
      host.resume()
      return
    }
    await this.forbidFailures('other-proxy', event)
    if (kind === 'stop-proxy') await proxy.stop()
    else host.kill()
    if (prng.chance(0.5)) host.boot()
    await cluster.sleep(downMs)
    applications.sendRule = null
    await proxy.start()
  }

  private killFollower(event: Event): Promise<void> {
    const follower = event.replicas.find((one) => one !== event.master)!
    return this.kill({ ...event, master: follower }, true)
  }

  /** Makes a failed send a violation until the end of the outage. First lets routes from an earlier outage expire. */
  private async forbidFailures(rule: string, { place }: Event): Promise<void> {
    if (place > 0 && !this.isTimed) await this.cluster.sleep(ROUTE_CACHE_MS)
    this.applications.sendRule = rule
    this.applications.usesKeys = rule !== 'other-master'
  }

  /** `resume` ends the outage of a master that hangs. */
  private async outage(
    { downMs, master, place, prng }: Event,
    resume: (() => void) | null = null,
  ): Promise<void> {
    const { applications, cluster } = this
    // With an idle process, the machine refuses connections. Without one, they time out.
    if (resume === null && prng.chance(0.5)) master.host.boot()
    const firstSendMs = prng.below(1 + Math.min(downMs, 2000))
    await cluster.sleep(firstSendMs)
    for (const client of CLIENTS.filter(() => prng.chance(0.5))) {
      this.newTopics.set(`${client}-${place}`, client)
      void applications.send(client, `${client}-${place}`)
    }
    await cluster.sleep(downMs - firstSendMs)
    applications.sendRule = null
    applications.usesKeys = true
    if (resume !== null) return resume()
    master.host.kill()
    master.release()
  }

  /** Sends to every queue at the moment of a kill. The sends must succeed and be consumed in time. */
  private async checkResumption({ consumers }: Event): Promise<void> {
    const { applications, cluster, ledger } = this
    // A consumer that is still catching up with an earlier step has no deadline.
    const older = [...ledger.acknowledged.keys()]
    const current = CLIENTS.filter(
      (group) => consumers === 'running' && !ledger.missing(older, [group]),
    )
    // Only sends that begin from now on have a deadline. The old leader may have stored the message of an earlier send, and
    // made that message invisible to POP consumers.
    const isLater = applications.sendsFromNow()
    for (const _ of applications.java.routes.get(TOPIC)!.write) void applications.send('java')
    await cluster.sleep(SEND_GAP_MS)
    const sent = [...ledger.acknowledged.keys()].filter(isLater)
    if (sent.length === 0) ledger.fail('failover: no send has succeeded 3 s after the kill')
    await cluster.sleep(CONSUME_GAP_MS - SEND_GAP_MS)
    const missing = ledger.missing(sent, current)
    if (missing !== null) ledger.fail(`failover: 5 s after the kill, ${missing}`)
  }

  /** Takes a backup, loses every store of the broker name some seconds later, and restores one or all. */
  private async restore(event: Event): Promise<void> {
    const { master, prng, replicas } = event
    const { cluster } = this
    const { acknowledged } = this.ledger
    const backedUp = new Set(acknowledged.keys())
    const unread = new Set(this.ledger.unreadSinceRestore)
    const machine = new BackupMachine(cluster, () => master.node.address)
    machine.host.replaceDisk()
    await machine.start()
    await cluster.sleep(prng.below(8000))
    // Consumers are paused only now, so that their positions are beyond the backup.
    if (event.consumers === 'paused')
      for (const host of this.applications.consumerHosts) host.pause()
    for (const one of replicas) {
      one.hold('kill')
      one.host.replaceDisk()
    }
    for (const { host } of event.seed % 2 === 0 ? [master] : replicas) {
      host.restore(machine.host.backUp())
      await restoreBackup(BACKUP_FOLDER, '/store', host.boot())
      host.kill()
    }
    this.ledger.restored(master.values.brokerName!, unread)
    await this.outage(event)
    for (const [body, { brokerName }] of acknowledged)
      if (brokerName === master.values.brokerName && !backedUp.has(body)) acknowledged.delete(body)
    for (const one of replicas) if (one !== master) one.release()
  }

  /** Founds a Raft group on the master's store. The founder stalls or dies while the empty members copy its log. */
  private async found({ downMs, master, prng, replicas }: Event): Promise<void> {
    const { cluster } = this
    const { watermarks } = master.broker!.services!.store
    const stopped = replicas.toReversed()
    for (const one of stopped) await cluster.terminate(one)
    replicas[1]?.host.replaceDisk()
    cluster.convertToRaft(replicas)
    for (const one of stopped) one.release()
    for (const one of replicas) one.start()
    const copied = pick(prng, [0, watermarks.appended, watermarks.appended])
    const hasCopied = (): boolean =>
      replicas.some((one) => one !== master && logEndOf(one) > copied)
    await cluster.waitFor(hasCopied, 'no member copies the log of the founder', 0.5)
    await cluster.sleep(prng.below(pick(prng, [1, 10, 200])))
    const resume = prng.chance(0.5) ? master.pause() : null
    if (resume === null) master.hold(pick(prng, ['kill', 'power-cut']))
    cluster.trace.add(master.name, resume === null ? 'dies' : 'stalls')
    await cluster.sleep(downMs)
    if (resume === null) master.release()
    else resume()
  }
}
