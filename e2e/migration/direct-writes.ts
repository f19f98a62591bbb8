// Writes to brokers over plain sockets, so that no route cache or client timeout affects the result.
import { ok } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { codes, RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import { type Site, STEP_MS } from './site.ts'

export const DIRECT_TOPIC = 'Direct'
export const PAUSE_MAX_MS = 15_000
const PROBE_INTERVAL_MS = 100
const FILL_BODY = Buffer.alloc(256 << 10, 'f')
/** SUCCESS, and the statuses with which a SYNC_MASTER stores a message that its slave has not confirmed. */
const STORED = new Set([0, 11, 12])

let sequence = 0

async function write(client: RawClient, body: Buffer): Promise<boolean> {
  const i = `UNIQ_KEY\u0001${String(sequence++).padStart(32, '0')}\u0002`
  const header = {
    a: 'direct',
    b: DIRECT_TOPIC,
    c: 'TBW102',
    d: 1,
    e: 0,
    f: 0,
    g: Date.now(),
    h: 0,
    i,
  }
  return STORED.has((await client.request(codes.sendMessageV2, header, body)).code)
}

export async function fill(address: string, bytes: number): Promise<void> {
  const client = await RawClient.connect(address)
  try {
    for (let sent = 0; sent < bytes; sent += FILL_BODY.length)
      await until('the broker stores a message', STEP_MS, () => write(client, FILL_BODY))
  } finally {
    client.close()
  }
}

export function longestGap(times: readonly number[]): number {
  ok(times.length > 1, 'a gap needs two events')
  return Math.max(...times.slice(1).map((time, index) => time - times[index]!))
}

export function seconds(ms: number): string {
  return `${(ms / 1000).toFixed(1)} s`
}

/** Returns the longest time, in ms, in which no member stored a write, from before `action` until writes have resumed. */
export async function writePause(site: Site, action: () => Promise<void>): Promise<number> {
  const times: number[] = []
  const end = new AbortController()
  const probes = site.members.map(({ address }) => probe(address, times, end.signal))
  try {
    await until('a write succeeds', STEP_MS, () => times.length > 0)
    await action()
    const count = times.length
    await until('writes resume', STEP_MS, () => times.length > count)
    return longestGap(times)
  } finally {
    end.abort()
    await Promise.all(probes)
  }
}

async function probe(address: string, times: number[], signal: AbortSignal): Promise<void> {
  let client: RawClient | undefined
  signal.addEventListener('abort', () => client?.close())
  while (!signal.aborted) {
    try {
      client ??= await RawClient.connect(address)
      if (await write(client, Buffer.from('probe'))) times.push(performance.now())
    } catch {
      // The member is down, which shows as a gap in `times`.
      client = undefined
    }
    await sleep(PROBE_INTERVAL_MS)
  }
  client?.close()
}
