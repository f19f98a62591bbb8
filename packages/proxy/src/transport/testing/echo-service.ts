import type { GrpcCall, GrpcMethod } from '../../grpc-call.ts'

/** The events that the methods of the service have noticed. */
interface Noticed {
  calls: GrpcCall[]
  messages: number
  closed: number
  lost: number
  drained: number
  refusedSends: number
}

export interface EchoService {
  service: Map<string, GrpcMethod>
  noticed: Noticed
}

/**
 * Methods for tests of the server: /echo answers each message with itself, /hold never answers, /fail throws, /flood sends
 * 200 messages of 100 KB as fast as the client takes them, and /header answers with the header `x-test`.
 */
export function echoService(): EchoService {
  const noticed: Noticed = {
    calls: [],
    messages: 0,
    closed: 0,
    lost: 0,
    drained: 0,
    refusedSends: 0,
  }
  const closed = (): void => void noticed.closed++
  const lost = (): void => void noticed.lost++
  const echo: GrpcMethod = (call) => {
    noticed.calls.push(call)
    return {
      message(bytes) {
        noticed.messages++
        call.send([bytes.subarray(0, 3), bytes.subarray(3)])
      },
      finished: () => call.end(),
      closed,
      lost,
    }
  }
  const hold: GrpcMethod = (call) => {
    noticed.calls.push(call)
    return { message: () => void noticed.messages++, closed, lost }
  }
  const fail: GrpcMethod = () => ({
    message() {
      throw new Error('planned')
    },
  })
  const header: GrpcMethod = (call) => ({
    message() {
      call.send([Buffer.from(call.header('x-test') ?? 'none')])
      call.end(3, 'a message: 100 % ä')
    },
  })
  const flood: GrpcMethod = (call) => {
    let left = 200
    const send = (): void => {
      while (left > 0) {
        left--
        if (call.send([Buffer.alloc(100_000, left)])) continue
        noticed.refusedSends++
        return
      }
      call.end()
    }
    const drained = (): void => {
      noticed.drained++
      send()
    }
    return { message: send, drained, closed }
  }
  const service = new Map(
    Object.entries({ echo, hold, fail, header, flood }).map(([name, method]) => [
      `/${name}`,
      method,
    ]),
  )
  return { service, noticed }
}
