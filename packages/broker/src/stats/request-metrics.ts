import { evictRarest } from '@apogee/base'
import { RequestCode, responseCodeName } from '@apogee/protocol'
import {
  type Answer,
  type Lane,
  type RefusedRequest,
  type RequestObserver,
  refusedRequest,
} from '@apogee/remoting'
import { LatencyHistogram } from './latency-histogram.ts'
import type { SilentFailures } from './silent-failures.ts'

/** Upper bounds of rocketmq_rpc_latency, ms (Java: RemotingMetricsManager). */
const LATENCY_BOUNDS_MS: readonly number[] = [1, 3, 5, 7, 10, 100, 1000, 2000, 3000]
/** Upper bounds of the put times of GET_BROKER_RUNTIME_INFO, ms (Java: StoreStatsService). */
const PUT_BOUNDS_MS: readonly number[] = [
  0, 10, 50, 100, 200, 500, 1000, 2000, 3000, 4000, 5000, 10_000,
]
/** Limit of combinations of request and response code with a histogram of their own: peers could send any code. */
const KINDS_MAX = 1024
const RESPONSE_CODES = 65_536
/** Size of the cache in which one comparison finds a histogram; a power of two. */
const RECENT = 64

const SENDS: ReadonlySet<number> = new Set([
  RequestCode.SEND_MESSAGE,
  RequestCode.SEND_MESSAGE_V2,
  RequestCode.SEND_BATCH_MESSAGE,
])
/** With these responses the message was stored. */
const STORED = ['SUCCESS', 'FLUSH_DISK_TIMEOUT', 'FLUSH_SLAVE_TIMEOUT', 'SLAVE_NOT_AVAILABLE']
const PULLS: ReadonlySet<number> = new Set([
  RequestCode.PULL_MESSAGE,
  RequestCode.LITE_PULL_MESSAGE,
])

/** The latencies of one kind of request: by request code, response code, and whether it waited for a message. */
export class RequestLatency {
  readonly requestCode: number
  readonly responseCode: number
  /** The request waited for a message. */
  readonly isLongPolling: boolean
  readonly isSend: boolean
  readonly histogram: LatencyHistogram = new LatencyHistogram(LATENCY_BOUNDS_MS)

  constructor(requestCode: number, responseCode: number, isLongPolling: boolean) {
    this.requestCode = requestCode
    this.responseCode = responseCode
    this.isLongPolling = isLongPolling
    this.isSend = SENDS.has(requestCode)
  }
}

const NONE = new RequestLatency(-1, -1, false)

/** Measures how long requests take, and counts those that are shed. All ports of a broker share one. */
export class RequestMetrics implements RequestObserver {
  /** Times from the frame of a send to its acknowledgement, ms. */
  readonly putTimes: LatencyHistogram = new LatencyHistogram(PUT_BOUNDS_MS)
  readonly shedCounts: Map<string, number> = new Map()
  private readonly byCodes = new Map<number, RequestLatency>()
  private readonly recent: RequestLatency[]
  private readonly silentFailures: SilentFailures | null

  constructor(silentFailures: SilentFailures | null = null) {
    this.silentFailures = silentFailures
    this.recent = new Array(RECENT).fill(NONE)
  }

  /** The longest time of a pull that did not wait for a message, ms. */
  get pullTimeMax(): number {
    let max = 0
    for (const { requestCode, isLongPolling, histogram } of this.byCodes.values()) {
      if (!isLongPolling && PULLS.has(requestCode)) max = Math.max(max, histogram.max)
    }
    return max
  }

  /** Counts a request that was answered. Called for every message, so it must stay cheap. */
  requestDone(
    requestCode: number,
    responseCode: number,
    micros: number,
    isLongPolling = false,
  ): void {
    const place = (requestCode + responseCode * 7 + (isLongPolling ? 31 : 0)) & (RECENT - 1)
    let latency = this.recent[place]!
    if (
      latency.requestCode !== requestCode ||
      latency.responseCode !== responseCode ||
      latency.isLongPolling !== isLongPolling
    ) {
      latency = this.latencyOf(requestCode, responseCode, isLongPolling)
      this.recent[place] = latency
    }
    const ms = micros / 1000
    latency.histogram.add(ms)
    if (latency.isSend) this.putTimes.add(ms)
  }

  /** Reports a refusal to the operator, if it is one that the application does not see. */
  refused(request: RefusedRequest, peer: string, answer: Answer): void {
    this.silentFailures?.refused(request, peer, answer)
  }

  /** Like `refused`, for a consumer's request whose frame is no longer available. */
  consumerRefused(code: number, group: string, topic: string, peer: string, answer: Answer): void {
    const fields = new Map(Object.entries({ group, topic }))
    this.refused(refusedRequest(code, fields), peer, answer)
  }

  shed(lane: Lane, reason: string): void {
    const key = `${lane} ${reason}`
    this.shedCounts.set(key, (this.shedCounts.get(key) ?? 0) + 1)
  }

  /** Counts the refused send requests by the name of the response code. */
  refusedSends(): Record<string, number> {
    const shed = (reason: string): number => this.shedCounts.get(`send ${reason}`) ?? 0
    const counts: Record<string, number> = { SYSTEM_BUSY: shed('age') + shed('overload') }
    for (const { histogram, isSend, responseCode } of this.latencies()) {
      const name = responseCodeName(responseCode)
      if (isSend && !STORED.includes(name)) counts[name] = (counts[name] ?? 0) + histogram.count
    }
    return counts
  }

  latencies(): IterableIterator<RequestLatency> {
    return this.byCodes.values()
  }

  private latencyOf(
    requestCode: number,
    responseCode: number,
    isLongPolling: boolean,
  ): RequestLatency {
    const kind = requestCode * 2 + Number(isLongPolling)
    const key = kind * RESPONSE_CODES + (responseCode & 0xffff)
    const known = this.byCodes.get(key)
    if (known !== undefined) return known
    const latency = new RequestLatency(requestCode, responseCode, isLongPolling)
    if (this.byCodes.size >= KINDS_MAX) {
      const place = this.recent.indexOf(
        evictRarest(this.byCodes, ({ histogram }) => histogram.count),
      )
      if (place >= 0) this.recent[place] = NONE
    }
    this.byCodes.set(key, latency)
    return latency
  }
}
