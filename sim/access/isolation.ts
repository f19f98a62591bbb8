// One run of the isolation test: the user of one tenant sends generated requests, and the other tenant must notice nothing.

import { Prng } from '@apogee/base'
import { popFields, pullRequest } from '@apogee/broker/testing'
import { ApogeeRequestCode, RequestCode, requestCodeName } from '@apogee/protocol'
import type { TestCall } from '@apogee/proxy/testing'
import type { Handler } from '@apogee/remoting'
import { Draw, isAboutLite, type Style, type Target, targetsOf, usualTopicsOf } from './draw.ts'
import { GrpcPort } from './grpc-calls.ts'
import { frameOf, type Peer, type RawRequest } from './peer.ts'
import { generateRequest, headerOf } from './requests.ts'
import { LATE_MS, Scene, type Shape } from './scene.ts'
import { changesBetween, isOwnTopic, Observer } from './snapshot.ts'
import { FOREIGN, OWN, Tenant } from './tenant.ts'

interface Plan {
  readonly seed: number
  readonly shape: Shape
  /** The actions that the user may do on its own topics and groups. */
  readonly actions: string
  readonly enableRetryTopicV2: boolean
  readonly requests: number
}

/** Twelve consecutive seeds have all combinations. */
export function planOf(seed: number): Plan {
  return {
    seed,
    shape: (['single', 'raft', 'pair'] as const)[seed % 3]!,
    actions: seed % 2 === 0 ? 'Pub,Sub' : 'All',
    enableRetryTopicV2: seed % 4 >= 2,
    requests: 1250,
  }
}

/** Returns the messages that the foreign tenant has left waiting. Each must arrive once. */
function arrivalsOf({ enableRetryTopicV2 }: Plan): string[] {
  const { mark, popGroup, pullGroup, topic } = FOREIGN
  return [
    `%RETRY%${popGroup}${enableRetryTopicV2 ? '+' : '_'}${topic} ${mark} in-flight`,
    `%RETRY%${pullGroup} ${mark} retried-late`,
    ...['delayed', 'half', 'timer'].map((state) => `${topic} ${mark} ${state}`),
  ].map((text) => `+ message ${text}`)
}

/** The broker asks about half messages all the time, and never gives up. */
const CHECKS = { transactionTimeOut: 1000, transactionCheckInterval: 1000, transactionCheckMax: 99 }

/** The requests are spread over this time, which ends well before the waiting messages are due. */
const REQUESTS_MS = 4000
const BURST = 10
const TARGETS_EVERY = 250

/** The code 20000 in the status of a gRPC answer. */
const STATUS_OK = Buffer.from([0x08, 0xa0, 0x9c, 0x01])

export class IsolationRun {
  /** The names of the requests and methods that a tenant can use, and of those that were served at least once. */
  readonly possible: Set<string> = new Set()
  readonly served: Set<string> = new Set()
  private readonly scene: Scene
  private readonly findings: string[] = []
  private readonly plan: Plan
  private readonly prng: Prng
  private readonly calls: [method: string, call: TestCall][] = []
  private peers: Peer[] = []
  private targets: Target[] = []

  constructor(plan: Plan) {
    this.plan = plan
    this.prng = new Prng(plan.seed)
    this.scene = new Scene(plan.seed, plan.shape, {
      ...CHECKS,
      enableRetryTopicV2: plan.enableRetryTopicV2,
    })
  }

  /** Plays the run, and returns a sentence for each breach of the isolation. */
  async play(): Promise<string[]> {
    const { findings, plan, scene } = this
    await scene.start()
    const foreign = await new Tenant(scene, FOREIGN).moveIn('Pub,Sub')
    const dueMs = scene.world.clock.wallMs() + LATE_MS
    const own = await new Tenant(scene, OWN).moveIn(plan.actions)
    await scene.pass(1000)
    const grpc = new GrpcPort(scene)
    const [target] = await targetsOf(scene, foreign)
    const plain = new Draw(this.prng, target!, 0, 'plain', false)
    const foreignStream = grpc.call('Telemetry', plain, FOREIGN.user)
    await scene.pass(2000)
    const observer = new Observer(scene, foreign)
    const before = await observer.snapshot()
    foreign.peer.asked.length = 0
    this.peers = [own.peer, ...scene.nodes.map(({ address }) => scene.peer(OWN.user, address))]
    await this.sendRequests(grpc, foreign, own)
    await scene.pass(dueMs + 2000 - scene.world.clock.wallMs())
    await foreign.commitHalf().catch((error: Error) => findings.push(`commit: ${error.message}`))
    await this.readEverything(own)
    const changes = changesBetween(before, await observer.snapshot())
    findings.push(...changesBetween(arrivalsOf(plan), changes).map((it) => `unexpected: ${it}`))
    await this.checkForeignClients(foreign, foreignStream)
    this.checkReceivedBytes()
    return [...findings, ...scene.errors.map((error) => `logged: ${JSON.stringify(error)}`)]
  }

  private async checkForeignClients(foreign: Tenant, stream: TestCall): Promise<void> {
    const { findings, scene } = this
    const lite = await scene.settle(foreign.peer.ask(foreign.popLite()))
    if (!lite.body.includes(`${FOREIGN.mark} lite`)) findings.push('the lite message is lost')
    const asked = new Set(foreign.peer.asked)
    if (!asked.delete(RequestCode.CHECK_TRANSACTION_STATE)) findings.push('no check has come')
    for (const code of asked) findings.push(`the foreign client got ${requestCodeName(code)}`)
    if (!stream.open || !Buffer.concat(stream.answers).includes(`${FOREIGN.mark} undecided`)) {
      findings.push('the foreign gRPC client has lost its stream or its checks')
    }
    if (Buffer.concat([...foreign.peer.received, ...stream.answers]).includes(`${OWN.mark} `)) {
      findings.push('a foreign client got a message of the user')
    }
  }

  private checkReceivedBytes(): void {
    for (const [method, call] of this.calls) {
      const answers = Buffer.concat(call.answers)
      if (answers.includes(FOREIGN.mark)) this.findings.push(`${method} returned a foreign message`)
      if (answers.includes(STATUS_OK)) this.served.add(method)
    }
    if (this.peers.some(({ received }) => Buffer.concat(received).includes(FOREIGN.mark))) {
      this.findings.push('the user got a foreign message')
    }
  }

  private async sendRequests(grpc: GrpcPort, foreign: Tenant, own: Tenant): Promise<void> {
    const { plan, prng, scene } = this
    const all = scene.master.broker!.registry.list()
    // The sweep covers the requests that need a right to the cluster, so most requests here are others.
    const likely = all.filter(isForTenants)
    const sends = likely.filter(({ lane }) => lane === 'send')
    const byOffset = likely.filter(judgesStored)
    const methods = [...grpc.methods.keys()]
    // The user has no right to the reply topic.
    const usable = likely.filter(({ code }) => !requestCodeName(code).includes('REPLY'))
    for (const name of [...usable.map(({ code }) => requestCodeName(code)), ...methods])
      this.possible.add(name)
    for (let i = 1; i <= plan.requests; i++) {
      // The user's messages with forged properties become the targets of later requests.
      if (i % TARGETS_EVERY === 1) {
        await own.refill()
        this.targets = await targetsOf(scene, foreign, own)
      }
      if (i % 5 === 0) {
        const method = this.pick(methods)
        this.calls.push([method, grpc.call(method, this.draw(method), OWN.user)])
      } else {
        const handler = this.pick(this.pick([all, sends, byOffset, likely, likely, likely]))
        const { code } = handler
        const request = generateRequest(code, headerOf(handler), this.draw(requestCodeName(code)))
        this.ask(this.pick(this.peers), prng.below(50) === 0 ? forwarded(request) : request)
      }
      if (i % BURST === 0) await scene.pass((REQUESTS_MS * BURST) / plan.requests)
    }
  }

  /** Foreign messages are half of the targets, however many the user has stored. */
  private draw(request: string): Draw {
    const { prng, scene } = this
    const names = this.pick([OWN, FOREIGN])
    const topics = prng.below(3) === 0 ? /^/ : usualTopicsOf(request)
    const fitting = this.targets.filter(
      (it) => it.tenant.names === names && topics.test(it.message.topic),
    )
    const target = this.pick(fitting.length > 0 ? fitting : this.targets)
    const isLite = isAboutLite(request) || prng.below(10) === 0
    const style = this.pick<Style>(['mixed', 'wild', names === OWN ? 'plain' : 'mixed'])
    return new Draw(prng, target, scene.world.clock.wallMs(), style, isLite)
  }

  private ask(peer: Peer, request: RawRequest): void {
    void peer.ask(request).then(({ body, code }) => {
      const name = requestCodeName(request.code)
      if (code === 0) this.served.add(name)
      if (!body.includes(FOREIGN.mark)) return
      this.findings.push(`${name} returned a foreign message: ${JSON.stringify(request.fields)}`)
    })
  }

  /** Reads the user's topics in every way. The store is searched too, because the user may have made a topic unreadable. */
  private async readEverything(own: Tenant): Promise<void> {
    const { scene } = this
    const { store } = scene.master.services
    const { popGroup: consumerGroup } = OWN
    for (const topic of store.topics().filter(isOwnTopic)) {
      for (const queueId of store.queuesOf(topic)) {
        this.ask(own.peer, pullRequest({ consumerGroup, topic, queueId, maxMsgNums: 1000 }))
      }
      const fields = popFields({ consumerGroup, topic })
      this.ask(own.peer, { code: RequestCode.POP_MESSAGE, fields })
    }
    this.ask(own.peer, own.popLite())
    await scene.pass(500)
    for (const [topic, { body }] of await scene.stored(isOwnTopic)) {
      const text = Buffer.from(body).toString()
      if (text.includes(FOREIGN.mark)) this.findings.push(`${topic} holds ${text}`)
    }
  }

  private pick<T>(values: readonly T[]): T {
    return values[this.prng.below(values.length)]!
  }
}

/** Whether a user without a right to the cluster can be served by this handler. */
function isForTenants({ access }: Handler): boolean {
  if (typeof access === 'object') return access.every(({ from }) => from !== 'cluster')
  return access !== 'super'
}

function judgesStored({ access }: Handler): boolean {
  return typeof access === 'object' && access.some(({ from }) => from === 'handler')
}

/** Wraps a request as a follower of a Raft group does, but without a signature of its own. */
function forwarded(request: RawRequest): RawRequest {
  return {
    code: ApogeeRequestCode.FORWARD_REQUEST,
    fields: [['client', '10.0.0.1:1']],
    body: frameOf(request, null),
  }
}
