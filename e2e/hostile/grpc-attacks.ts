// Attacks on the gRPC port, whose address is `broker` here. They come from the address of the honest client.
import type { Socket } from 'node:net'
import { gzipSync } from 'node:zlib'
import { runCount } from '@apogee/base/testing'
import { encodeHeartbeatRequest } from '@apogee/proxy/proto'
import { block, field, frame, GREETING, GrpcClient, settings } from '@apogee/proxy/testing'
import { type Attack, type AttackContext, openSockets, sleep, writeAll } from './attack.ts'
import { BACKLOG, grpcMessage, receiveRequest, SERVICE } from './grpc-requests.ts'

const MIB = 1024 * 1024
const HONEST_ADDRESS = '127.0.0.1'
const [DATA, HEADERS] = [0, 1]
const [END_STREAM, END_HEADERS] = [1, 4]
const INITIAL_WINDOW_SIZE = 4
const FRAME_SIZE = 16_384
const STREAMS_MAX = 2048
/** Longest wait for the server to close the first connection of an attack. */
const CLOSED_MS = 20_000
const UNREAD_CALLS = 4
const TLS_CLIENTS = runCount({ quick: 600 })

function open(id: number, method: string, ...more: Buffer[]): Buffer {
  const client = field('x-mq-client-id', 'attacker')
  return frame(HEADERS, END_HEADERS, id, block(SERVICE + method, client, ...more))
}

function data(id: number, bytes: Buffer): Buffer[] {
  return Array.from({ length: Math.ceil(bytes.length / FRAME_SIZE) }, (_, i) =>
    frame(DATA, 0, id, bytes.subarray(i * FRAME_SIZE, (i + 1) * FRAME_SIZE)),
  )
}

function streams(count: number, frames: (id: number, index: number) => Buffer[]): Buffer[] {
  return Array.from({ length: count }, (_, index) => frames(2 * index + 1, index)).flat()
}

/**
 * Sends frames on each of `count` connections, one after the other, and keeps them open. The time runs from the first
 * one that is closed.
 */
async function hold(
  { broker, goesOn }: AttackContext,
  count: number,
  frames: readonly Buffer[] | ((connection: number) => readonly Buffer[]),
): Promise<Record<string, number>> {
  const sockets = await openSockets(broker, count, HONEST_ADDRESS)
  for (const [index, socket] of sockets.entries()) {
    const own = typeof frames === 'function' ? frames(index) : frames
    await writeAll(socket.resume(), Buffer.concat([GREETING, ...own]), () => true)
  }
  const endMs = performance.now() + CLOSED_MS
  while (!sockets.some((one) => one.destroyed) && performance.now() < endMs) await sleep(20)
  return await closedUntilEnd(sockets, goesOn)
}

async function closedUntilEnd(
  sockets: readonly Socket[],
  goesOn: () => boolean,
): Promise<Record<string, number>> {
  while (goesOn()) await sleep(20)
  return { connections: sockets.length, closed: sockets.filter((one) => one.destroyed).length }
}

/** Each entry of these frames would change the window of every open call. */
export const settingsFlood: Attack = (context) => {
  const entries = Array.from({ length: 2730 }, (_, i) => [INITIAL_WINDOW_SIZE, i] as const)
  const flood = new Array<Buffer>(64).fill(settings(...entries))
  return hold(context, 3, [...streams(STREAMS_MAX, (id) => [open(id, 'Telemetry')]), ...flood])
}

export const unfinishedRequests: Attack = (context) => {
  const begun = grpcMessage([Buffer.alloc(16 * MIB - 5)]).subarray(0, 8.2 * MIB)
  const frames = streams(6, (id) => [open(id, 'SendMessage'), ...data(id, begun)])
  return hold(context, 3, frames)
}

/** Each request of 16 KB expands to 16 MiB. */
export const compressedRequests: Attack = (context) => {
  const packed = grpcMessage([gzipSync(Buffer.alloc(16 * MIB))], true)
  const gzip = field('grpc-encoding', 'gzip')
  const frames = streams(8, (id) => [open(id, 'SendMessage', gzip), ...data(id, packed)])
  return hold(context, 20, frames)
}

export const hoardedHeaders: Attack = (context) => {
  const large = field('x-hoard', 'x'.repeat(15_500))
  const frames = streams(STREAMS_MAX, (id) => [open(id, 'Telemetry', large)])
  return hold(context, 20, frames)
}

/** Asks for 4 MB with each call, and gives no window for the answers. Each connection stays below its own limit. */
export const zeroWindow: Attack = (context) =>
  hold(context, BACKLOG.groups / UNREAD_CALLS, (connection) => [
    settings([INITIAL_WINDOW_SIZE, 0]),
    ...streams(UNREAD_CALLS, (id) => {
      const request = grpcMessage(receiveRequest(BACKLOG.topic, `unread${connection}_${id}`))
      return [open(id, 'ReceiveMessage'), frame(DATA, END_STREAM, id, request)]
    }),
  ])

export const stalledHandshakes: Attack = async ({ broker, goesOn }) => {
  const sockets = await openSockets(broker, 1000, HONEST_ADDRESS)
  for (const socket of sockets) socket.resume().write(Buffer.from([0x16]))
  return await closedUntilEnd(sockets, goesOn)
}

/** This is no attack: after a restart, all clients connect at once. */
export const crowdWithTls: Attack = async ({ broker }) => {
  const clients = Array.from({ length: TLS_CLIENTS }, () => new GrpcClient(broker, true))
  const request = grpcMessage(encodeHeartbeatRequest({ clientType: 1 }))
  const replies = await Promise.allSettled(
    clients.map((client, i) => {
      return client.call(`${SERVICE}Heartbeat`, [request], { 'x-mq-client-id': `crowd${i}` })
    }),
  )
  const served = replies.filter((one) => one.status === 'fulfilled' && one.value.status === '0')
  return { connections: clients.length, closed: clients.length - served.length }
}
