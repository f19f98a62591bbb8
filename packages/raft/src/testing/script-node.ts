import type { MembersAt, NodeId } from '../core/members.ts'
import type { RaftMessage } from '../core/messages.ts'
import { RaftCore } from '../core/raft-core.ts'
import type { RaftAction, RaftOptions, Restored } from '../core/state.ts'
import type { TermStart } from '../core/term-table.ts'
import { membersText, messageText } from './message-text.ts'

/** A message on its way, with the bytes that it carries. */
export interface Sent {
  readonly from: NodeId
  readonly to: NodeId
  readonly message: RaftMessage
  readonly bytes: string
}

/**
 * fast: the disk has everything at once. slow: only the script says how much it has (`stored`). manual: the script also
 * says which records are complete (`received`).
 */
export type DiskSpeed = 'fast' | 'slow' | 'manual'

/** A node of a script: the core, and the log as text. Each byte of the log is a digit, the term in which it was written. */
export class ScriptNode {
  readonly id: NodeId
  readonly core: RaftCore
  disk: DiskSpeed = 'fast'
  min: number
  private log: string
  /** How far the disk has the log. */
  private storedEnd: number
  private readonly send: (sent: Sent) => void

  constructor(
    options: RaftOptions,
    log: string,
    restored: Omit<Restored, 'terms' | 'end'>,
    nowMs: number,
    send: (sent: Sent) => void,
  ) {
    const { min } = restored
    const terms: TermStart[] = []
    for (const [place, digit] of Array.from(log).entries()) {
      if (Number(digit) !== terms.at(-1)?.term)
        terms.push({ term: Number(digit), from: min + place })
    }
    this.id = options.id
    this.log = log
    this.min = min
    this.storedEnd = min + log.length
    this.send = send
    this.core = new RaftCore(options, { ...restored, terms, end: this.storedEnd }, nowMs, () => 0)
  }

  get end(): number {
    return this.min + this.log.length
  }

  /** The part of the log that the disk has. */
  get storedLog(): string {
    return this.log.slice(0, this.storedEnd - this.min)
  }

  /** The state in one line, without the parts that are as always. */
  state(nowMs: number): string {
    const { core, end, id, log, min, storedEnd } = this
    const parts = [`${id} ${core.role} term=${core.term} log=${log} commit=${core.commit}`]
    if (min > 0) parts.push(`begins=${min}`)
    if (storedEnd < end) parts.push(`stored=${storedEnd}`)
    if (core.vote !== null) parts.push(`vote=${core.vote}`)
    if (core.leader !== null && core.leader !== id) parts.push(`leader=${core.leader}`)
    if (core.memberChanges.at(-1)!.from >= 0) parts.push(`members=${membersText(core.members)}`)
    if (core.isDoubtful) parts.push('doubtful')
    if (core.mayServe(nowMs)) parts.push(core.mayAppend(nowMs) ? 'serves' : 'serves-reads')
    return parts.join(' ')
  }

  /** The leader appends a record of a number of bytes. */
  append(length: number, nowMs: number, members: MembersAt['members'] | null = null): string[] {
    const from = this.end
    this.log += String(this.core.term).repeat(length)
    this.core.appended(this.end, nowMs, members === null ? null : { from, members })
    return this.act('', nowMs)
  }

  stored(offset: number, nowMs: number): string[] {
    this.storedEnd = offset
    this.core.stored(offset, nowMs)
    return this.act('', nowMs)
  }

  /** The disk does not take what is behind `offset`. */
  dropped(offset: number): void {
    this.core.dropped(offset)
    this.cut(offset)
  }

  deletedBelow(offset: number): void {
    this.core.compact(offset)
    this.forgetBelow(offset)
  }

  keepsFrom(offset: number): void {
    this.core.maybeCompact(offset)
    if (offset <= this.core.commit) this.forgetBelow(offset)
  }

  private forgetBelow(offset: number): void {
    this.log = this.log.slice(offset - this.min)
    this.min = offset
  }

  /** Carries out what the core asks for, and returns that as text. `bytes`: those of the message that was received last. */
  act(bytes: string, nowMs: number): string[] {
    const lines: string[] = []
    for (;;) {
      const actions = this.core.takeActions()
      // The core drops an incomplete record without an action when its leader is gone.
      if (this.core.end < this.end) this.cut(this.core.end)
      for (const action of actions) lines.push(...this.perform(action, bytes, nowMs))
      if (this.disk === 'fast' && this.storedEnd < this.end) {
        this.storedEnd = this.end
        this.core.stored(this.end, nowMs)
      } else if (actions.length === 0) return lines
    }
  }

  private perform(action: RaftAction, bytes: string, nowMs: number): string[] {
    const { core, id } = this
    switch (action.kind) {
      case 'save':
        return [`${id} saves term=${action.term} vote=${action.vote ?? 'none'}`]
      case 'send': {
        const { message, to } = action
        const sent = { from: id, to, message, bytes: this.bytesOf(message) }
        this.send(sent)
        return [`${id}>${to} ${messageText(message, sent.bytes)}`]
      }
      case 'truncate':
        this.cut(action.to)
        return [`${id} cuts its log at ${action.to}`]
      case 'append': {
        const news = bytes.slice(action.skip)
        this.log += news
        if (this.disk !== 'manual') core.received(this.end)
        return [`${id} appends ${news} at ${action.offset}`]
      }
      case 'restart':
        this.log = ''
        this.min = this.storedEnd = action.offset
        return [`${id} begins its log again at ${action.offset}`]
      case 'lead':
        return [`${id} begins term ${action.term}`, ...this.append(1, nowMs)]
      case 'change': {
        const line = `${id} changes the members to ${membersText(action.members)}`
        return [line, ...this.append(1, nowMs, action.members)]
      }
      case 'refuse':
        return [`${id} refuses ${action.peer}: ${action.code}`]
      case 'committed':
        return [`${id} commits up to ${action.offset}`]
      case 'role': {
        return [`${id} is ${action.role}: ${action.reason}`]
      }
    }
  }

  private cut(to: number): void {
    this.log = this.log.slice(0, to - this.min)
    this.storedEnd = Math.min(this.storedEnd, to)
  }

  private bytesOf(message: RaftMessage): string {
    if (message.kind !== 'append') return ''
    const from = message.from - this.min
    return this.log.slice(from, from + message.length)
  }
}
