import { deepEqual, equal, ok } from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { type TestContext, test } from 'node:test'
import { NO_EVENTS } from '../discard-socket.ts'
import type { Socket } from '../ports.ts'
import { NodeNet } from './net.ts'

async function connectedPair(t: TestContext): Promise<{ accepted: Socket; outgoing: Socket }> {
  const net = new NodeNet()
  const accepting = Promise.withResolvers<Socket>()
  const listening = Promise.withResolvers<number>()
  const listener = net.listen({ host: '127.0.0.1', port: 0 }, accepting.resolve, (_, port) =>
    listening.resolve(port),
  )
  const outgoing = net.connect({ host: '127.0.0.1', port: await listening.promise })
  await new Promise<void>((connected) => {
    outgoing.events = { ...NO_EVENTS, connected }
  })
  const accepted = await accepting.promise
  t.after(() => {
    listener.close()
    for (const socket of [accepted, outgoing]) socket.destroy()
  })
  return { accepted, outgoing }
}

test('writes that the kernel takes whole, in part or not at all arrive in order, in lent buffers', async (t) => {
  const { accepted, outgoing } = await connectedPair(t)
  const [written, read] = [createHash('sha256'), createHash('sha256')]
  const ended = new Promise((closed) => {
    outgoing.events = { ...NO_EVENTS, lent: (bytes) => read.update(bytes), closed }
  })
  const sent: number[] = []
  const sizes = [10, 1000, 32 << 20, 10, 100_000, 1]
  for (const [i, size] of sizes.entries()) {
    const bytes = Buffer.alloc(size, `piece ${i} `)
    written.update(bytes)
    accepted.write(bytes, () => sent.push(i))
  }
  equal(sent.length, 0, '`sent` comes after `write` has returned')
  ok(accepted.pendingBytes > 0)
  accepted.end()
  await ended
  equal(read.digest('hex'), written.digest('hex'))
  deepEqual(sent, [...sizes.keys()])
})

test('an outgoing connection without a lent handler gets buffers that it may keep', async (t) => {
  const { accepted, outgoing } = await connectedPair(t)
  const kept: Buffer[] = []
  for (const text of ['first', 'other']) {
    await new Promise((resolve) => {
      outgoing.events = { ...NO_EVENTS, data: (bytes) => resolve(kept.push(bytes)) }
      accepted.write(Buffer.from(text))
    })
  }
  deepEqual(kept.map(String), ['first', 'other'])
})

test('writes to a peer that has gone end the socket, also while it does not read', async (t) => {
  const { accepted, outgoing } = await connectedPair(t)
  let isClosed = false
  outgoing.events = {
    ...NO_EVENTS,
    closed: () => {
      isClosed = true
    },
  }
  outgoing.pause()
  accepted.destroy()
  const isOpen = (): boolean => !isClosed
  while (isOpen()) {
    await new Promise<void>((sent) => outgoing.write(Buffer.alloc(100), () => setImmediate(sent)))
  }
  ok(isClosed)
})
