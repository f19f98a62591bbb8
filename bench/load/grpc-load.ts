// Sends messages over gRPC as fast as the server answers.
//   node bench/load/grpc-load.ts --port 8081 --inflight 64 --topic BenchTopic
// The last line of the output is a JSON object, GrpcReport.
import { GrpcConnection } from './grpc-connection.ts'
import { eachField, patchId, sendRequest, statusCode } from './grpc-messages.ts'
import { Histogram, type LatencySummary } from './histogram.ts'
import { MeasuredWindow, pause, type WindowReport } from './measured-window.ts'
import { type LoadOptions, loadOptions } from './options.ts'

export interface GrpcReport extends WindowReport {
  perSecond: number
  count: number
  latency: LatencySummary
  /** Number of answers other than OK, by code of the Status; 0 stands for calls without an answer. */
  failed: Record<number, number>
}

const SERVICE = '/apache.rocketmq.v2.MessagingService'
const OK = 20_000
/** The deadline is longer than any run. Apache's proxy fails when a call has none. */
const HEADERS = {
  'grpc-timeout': '5M',
  'x-mq-client-id': 'bench@1@1@1',
  'x-mq-language': 'JAVA',
  'x-mq-protocol': 'v2',
}

class GrpcLoad {
  private readonly options: LoadOptions
  private readonly latency = new Histogram()
  private readonly failed: Record<number, number> = {}
  private counting = false
  private running = true
  private count = 0
  private nextId = 0

  constructor(options: LoadOptions) {
    this.options = options
  }

  async run(): Promise<GrpcReport> {
    const { connections, inFlight, port, seconds, serverPid, warmupSeconds } = this.options
    const open = async (): Promise<GrpcConnection> => {
      const connection = new GrpcConnection(HEADERS)
      await connection.open(port)
      return connection
    }
    const all = await Promise.all(Array.from({ length: connections }, open))
    for (const connection of all) {
      for (let count = 0; count < inFlight; count++) this.send(connection)
      connection.flush()
    }
    await pause(warmupSeconds)
    const window = new MeasuredWindow(serverPid)
    this.counting = true
    await pause(seconds)
    this.counting = false
    const report = window.report()
    this.running = false
    for (const connection of all) connection.close()
    const perSecond = Math.round(this.count / report.seconds)
    const latency = this.latency.summary()
    return { perSecond, count: this.count, latency, failed: this.failed, ...report }
  }

  private send(connection: GrpcConnection): void {
    const { bodySize, topic } = this.options
    const { request, idAt } = sendRequest(topic, Buffer.alloc(bodySize, 'x'))
    let sentMs = 0
    let code = 0
    const message = (bytes: Buffer): void => {
      code = answerCode(bytes)
    }
    const ended = (): void => {
      this.answered(code, performance.now() - sentMs)
      again()
    }
    const again = (): void => {
      if (!this.running) return
      code = 0
      sentMs = performance.now()
      patchId(request, idAt, this.nextId++)
      connection.call(`${SERVICE}/SendMessage`, [request], { message, ended })
    }
    again()
  }

  private answered(code: number, durationMs: number): void {
    if (!this.counting) return
    if (code === OK) {
      this.count++
      this.latency.recordMs(durationMs)
    } else this.failed[code] = (this.failed[code] ?? 0) + 1
  }
}

/** Returns the code of the Status that is the first field of an answer. */
function answerCode(answer: Buffer): number {
  let code = 0
  eachField(answer, (number, _, bytes) => {
    if (number === 1) code = statusCode(bytes)
  })
  return code
}

console.log(JSON.stringify(await new GrpcLoad(loadOptions()).run()))
