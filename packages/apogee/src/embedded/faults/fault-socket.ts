import { type Clock, ForwardingSocket, type Socket } from '@apogee/env'
import { CURRENT_VERSION, encodeFrame, FrameFlag, LanguageCode } from '@apogee/protocol'
import type { FaultAction, FaultRules } from './fault-rules.ts'
import { FrameCutter } from './frame-cutter.ts'
import { type FrameFacts, frameFacts } from './request-facts.ts'

type ReplyAction = Extract<FaultAction, { kind: 'drop-reply' | 'delay-reply' }>

interface Written {
  readonly size: number
  readonly sent: (() => void) | undefined
  isHandedOn: boolean
}

/**
 * An accepted connection to which the planned rules apply. It stands between the real socket and the server, and
 * compares requests in both directions with the rules: those of the client when they arrive, those of the server
 * (transaction checks, notifications) when they are sent. While there are no rules, bytes pass as they are, and only
 * the lengths of frames are read.
 */
export class FaultSocket extends ForwardingSocket {
  private readonly node: string
  private readonly rules: FaultRules
  private readonly clock: Clock
  private readonly input: FrameCutter
  private readonly output: FrameCutter
  /** Faults for replies that the server will send, by the opaque of their request. */
  private readonly replies = new Map<number, ReplyAction>()
  /**
   * Numbers of delayed frames, by direction. While there are any, other frames pass as a whole only: a delayed frame
   * must not be inserted into the middle of another.
   */
  private inputDelayed = 0
  private outputDelayed = 0
  /** Refusals and delayed frames that must wait until the server's current frame has been sent to its end. */
  private madeUp: Buffer[] = []
  /** Whether the memory of the chunk that has just arrived is lent. */
  private isLent = false
  private isGone = false
  /** The call of `write` that is being handled; null between calls. */
  private written: Written | null = null

  constructor(socket: Socket, node: string, rules: FaultRules, clock: Clock) {
    super(socket)
    this.node = node
    this.rules = rules
    this.clock = clock
    this.input = new FrameCutter(
      {
        pass: (bytes) => this.deliver(bytes, this.isLent),
        frame: (bytes) => this.requestCame(bytes),
      },
      () => rules.isActive || this.inputDelayed > 0,
    )
    this.output = new FrameCutter(
      { pass: (bytes) => this.sendPart(bytes), frame: (bytes) => this.frameLeaves(bytes) },
      () => rules.isActive || this.replies.size > 0 || this.outputDelayed > 0,
    )
  }

  override write(bytes: Uint8Array, sent?: () => void): boolean {
    const chunk = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length)
    const written: Written = { size: chunk.length, sent, isHandedOn: false }
    this.written = written
    this.output.push(chunk)
    this.written = null
    // The chunk was not handed on, but copied or dropped: its memory is free.
    if (!written.isHandedOn && sent !== undefined) this.clock.soon(sent)
    this.sendMadeUp()
    return true
  }

  protected override closed(error: Error | null): void {
    this.isGone = true
    super.closed(error)
  }

  protected override came(bytes: Buffer, isLent: boolean): void {
    this.isLent = isLent
    this.input.push(bytes)
  }

  private requestCame(bytes: Buffer): void {
    const facts = frameFacts(bytes)
    const action = this.judge(facts)
    if (facts === null || action === null) this.events.data(bytes)
    else this.carryOut(action, facts, bytes)
  }

  private judge(facts: FrameFacts | null): FaultAction | null {
    if (facts === null || facts.isResponse) return null
    return this.rules.judge({ node: this.node, ...facts })
  }

  private carryOut(action: FaultAction, facts: FrameFacts, bytes: Buffer): void {
    switch (action.kind) {
      case 'drop':
        break
      case 'drop-reply':
      case 'delay-reply':
        if (!facts.isOneway) this.replies.set(facts.opaque, action)
        this.events.data(bytes)
        break
      case 'delay':
        this.inputDelayed++
        this.later(action.delayMs, () => {
          this.inputDelayed--
          this.events.data(bytes)
        })
        break
      case 'refuse':
        if (!facts.isOneway) this.madeUp.push(refusalFrame(action, facts))
        this.sendMadeUp()
        break
      case 'disconnect':
        this.inner.destroy()
        break
    }
  }

  /** Handles a whole frame that the server sends: a reply, or a request to the client. */
  private frameLeaves(bytes: Buffer): void {
    const facts = frameFacts(bytes)
    const action = facts?.isResponse ? this.replyAction(facts.opaque) : this.judge(facts)
    switch (action?.kind) {
      case 'drop':
      case 'drop-reply':
      // A request to the client is dropped: the server hears nothing, as if the client did not answer.
      case 'refuse':
        return
      case 'disconnect':
        this.inner.destroy()
        return
      case 'delay':
      case 'delay-reply':
        this.outputDelayed++
        this.later(action.delayMs, () => {
          this.outputDelayed--
          this.madeUp.push(bytes)
          this.sendMadeUp()
        })
        return
      case undefined:
        this.inner.write(bytes)
    }
  }

  private replyAction(opaque: number): ReplyAction | null {
    const action = this.replies.get(opaque) ?? null
    this.replies.delete(opaque)
    return action
  }

  private later(delayMs: number, task: () => void): void {
    this.clock.after(delayMs, () => {
      if (!this.isGone) task()
    })
  }

  /**
   * Sends a part of the chunk that is being written. When the part is the whole chunk, as it mostly is, nothing is copied.
   */
  private sendPart(bytes: Buffer): void {
    const written = this.written
    if (written?.size !== bytes.length) {
      this.inner.write(Buffer.from(bytes))
      return
    }
    written.isHandedOn = true
    this.inner.write(bytes, written.sent)
  }

  private sendMadeUp(): void {
    if (!this.output.isBetweenFrames) return
    const frames = this.madeUp
    this.madeUp = []
    for (const frame of frames) this.inner.write(frame)
  }
}

function refusalFrame(
  { code, remark }: Extract<FaultAction, { kind: 'refuse' }>,
  { opaque, serializeType }: FrameFacts,
): Buffer {
  return encodeFrame({
    code,
    opaque,
    flag: FrameFlag.RESPONSE,
    language: LanguageCode.JAVA,
    version: CURRENT_VERSION,
    serializeType,
    remark,
  })
}
