// The parts that all simulated clients share.
import { type Env, sleep } from '@apogee/env'
import type { GrpcProxy } from '@apogee/proxy/testing'
import type { Cluster } from '../cluster.ts'
import type { Decision, Delay } from './dimensions.ts'
import type { Group } from './model.ts'
import type { Plan } from './plan.ts'

/** How long a received message stays invisible. A run waits longer than this for a redelivery. */
export const INVISIBLE_MS = 15_000
export const POLL_MS = 15_000

/** The message object of an application. Clients change it as the real ones do. */
export interface MessageObject {
  topic: string
  readonly queueId: number
  readonly body: Buffer
  /** With TAGS and KEYS. */
  readonly properties: Map<string, string>
}

export interface SendCall {
  /** Applies to the last message. */
  readonly delay?: Delay | undefined
  readonly decision?: Decision | undefined
  readonly isOrdered?: boolean | undefined
}

export interface ProducerSettings {
  readonly group: string
  readonly topic: string
  /** The response to a check-back. A producer without transactions has none. */
  readonly checkBack: 'commit' | 'rollback' | undefined
}

export interface Producer {
  /** Sends one message, or a batch. Resolves to the error if the send was refused. */
  send(messages: readonly MessageObject[], call: SendCall): Promise<string | undefined>
}

export interface ConsumerSettings extends Group {
  readonly group: string
  readonly topic: string
  readonly timestampMs: number
  /** Resolves to false if the message has failed. */
  readonly handle: (message: MessageObject, reconsumeTimes: number) => Promise<boolean>
}

export interface Consumer {
  /** Resolves when the consumer has begun to ask for messages. */
  start(): Promise<void>
  /** Finishes the current messages, and commits. Only consumers that keep offsets have it. */
  shutDown?(): Promise<void>
}

/** The clients' view of the scene. */
export interface Servers {
  readonly plan: Plan
  readonly cluster: Cluster
  readonly proxy: GrpcProxy
  readonly nowMs: number
  /** Null while there is no master. Clients need no routes, which the failover simulator tests. */
  readonly masterAddress: string | null
  /** True from shortly before the interruption until the cluster has recovered. */
  readonly isInterrupted: boolean
  /** Called when the cluster has recovered. */
  readonly onRecovered: (() => void)[]
}

/** The case for which a process works. */
export interface Owner {
  /** Returns a seeded number below `bound`. */
  draw(bound: number): number
  /** The interruption may have lost a request or its response. */
  doubt(): void
  fail(error: unknown): void
}

/** A client on a machine of its own. After `kill`, its timers and requests never complete. */
export class ClientProcess {
  readonly scene: Servers
  readonly address: string
  readonly owner: Owner | null
  readonly env: Env
  readonly onKilled: (() => void)[] = []

  constructor(scene: Servers, address: string, owner: Owner | null) {
    this.scene = scene
    this.address = address
    this.owner = owner
    this.env = scene.cluster.world.host(address).boot()
  }

  get nowMs(): number {
    return Math.floor(this.scene.nowMs)
  }

  sleep(ms: number): Promise<void> {
    return sleep(this.env.clock, ms)
  }

  /** Lets a task run in the background. Its failure fails the case. */
  spawn(task: Promise<unknown>): void {
    task.catch((error: unknown) => this.owner!.fail(error))
  }

  every(periodMs: number, task: () => Promise<unknown>): void {
    this.env.clock.after(periodMs, () => {
      this.spawn(task())
      this.every(periodMs, task)
    })
  }

  kill(): void {
    const host = this.scene.cluster.world.host(this.address)
    if (host.isRunning) host.kill()
    for (const listener of this.onKilled.splice(0)) listener()
  }
}
