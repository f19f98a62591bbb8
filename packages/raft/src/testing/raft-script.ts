import { AssertionError, assert } from '@apogee/base'
import type { Command, Script } from '@apogee/base/testing'
import type { Refusal } from '../core/leadership.ts'
import type { Members, NodeId } from '../core/members.ts'
import type { RaftOptions, Restored } from '../core/state.ts'
import { membersOf, messageOf } from './message-text.ts'
import { type DiskSpeed, ScriptNode, type Sent } from './script-node.ts'

/** Rounds of messages after which `run` gives up. */
const ROUNDS_MAX = 50
/** Elections after which `become` gives up. */
const ELECTIONS_MAX = 5
/** Answers that `run quietly` leaves out. */
const ROUTINE = /^\w>\w |^\w (?:saves|appends|commits) /

/**
 * The commands of the scripts in core/testdata. Nodes have one letter as their name. Their messages wait until a command
 * delivers them. A line with = tells the state of a node after a command that has changed it.
 *
 *     options electionMs=… heartbeatMs=… frameBytes=… preferredLeaders=b,c   for the nodes that start after it
 *     group a,b+c                   the voters, and the learners behind the plus
 *     start a log=112 term=3 …      a node starts, or starts again, with this log on its disk
 *     restart a                     a node ends, and starts again with what its disk has
 *     at 120                        the time, ms
 *     tick a                        the node does what is due
 *     become a leader by=b          time passes, and these nodes vote (without by: all), until the node has this role
 *     receive a b vote term=2 …     a message from b, written as the answers write messages
 *     deliver a>b, lose a>b         the messages that wait on one connection; without a connection: on all
 *     deliver a>b 1                 only the first of them
 *     run                           delivers until no message waits; `run a>b`: only between these two nodes
 *     run quietly                   the same, but tells only the number of messages and the important events
 *     append a 3                    a client's message of 3 bytes
 *     disk a slow                   see DiskSpeed; then `stored a 5`, `received a 5`, `dropped a 5`
 *     deleted a 5, keeps a 5        retention
 *     bootstrap a, older a          all members have said that they are new; a peer has seen a later state of the store
 *     aim a b,c    transfer a b     prefer a b,c    unfit a    fit a    disconnected a b
 */
export class RaftScript implements Script {
  private nowMs = 0
  private members: Members = membersOf('a,b,c')
  private options: Omit<RaftOptions, 'id'> = {
    electionMs: 100,
    heartbeatMs: 20,
    noticeMs: 0,
    driftMs: 10,
    frameBytes: 1000,
    windowBytes: 4000,
    preferredLeaders: [],
  }
  private readonly nodes = new Map<NodeId, ScriptNode>()
  private readonly told = new Map<NodeId, string>()
  private waiting: Sent[] = []

  run(command: Command): string[] {
    const answers = this.tryAnswer(command)
    for (const node of this.nodes.values()) {
      const state = node.state(this.nowMs)
      if (state !== this.told.get(node.id)) answers.push(`= ${state}`)
      this.told.set(node.id, state)
    }
    return answers
  }

  private tryAnswer(command: Command): string[] {
    try {
      return this.answer(command)
    } catch (error) {
      if (error instanceof AssertionError) return [`assertion failed: ${error.message}`]
      throw error
    }
  }

  private answer(command: Command): string[] {
    const { name, words } = command
    switch (name) {
      case 'options':
        this.options = this.optionsOf(command)
        return []
      case 'group':
        this.members = membersOf(words[0]!)
        return []
      case 'start':
        this.start(words[0]!, command)
        return []
      case 'restart':
        this.restart(this.nodes.get(words[0]!)!)
        return []
      case 'at':
        this.nowMs = Number(words[0])
        return []
      case 'deliver':
        return this.deliver(this.take(words[0], Number(words[1] ?? Number.POSITIVE_INFINITY)))
      case 'lose':
        this.take(words[0])
        return []
      case 'run':
        return this.runAll(
          words.includes('quietly'),
          words.find((word) => word.includes('>')),
        )
      default:
        return this.nodeCommand(command, this.nodes.get(words[0]!)!)
    }
  }

  private nodeCommand(command: Command, node: ScriptNode): string[] {
    const { core } = node
    const { nowMs } = this
    const word = command.words[1] ?? ''
    switch (command.name) {
      case 'tick':
        core.tick(nowMs)
        break
      case 'become':
        this.become(node, word, this.votersOf(command, node))
        return []
      case 'receive':
        core.receive(word, messageOf(command, nowMs), nowMs)
        return node.act(command.text('bytes', ''), nowMs)
      case 'append':
        return node.append(Number(word), nowMs)
      case 'disk':
        node.disk = word as DiskSpeed
        break
      case 'stored':
        return node.stored(Number(word), nowMs)
      case 'received':
        core.received(Number(word))
        break
      case 'dropped':
        node.dropped(Number(word))
        break
      case 'deleted':
        node.deletedBelow(Number(word))
        break
      case 'keeps':
        node.keepsFrom(Number(word))
        break
      default:
        return this.operatorCommand(command, node, word)
    }
    return node.act('', nowMs)
  }

  private operatorCommand({ name }: Command, node: ScriptNode, word: string): string[] {
    const { core } = node
    const { nowMs } = this
    let refusal: Refusal | null = null
    switch (name) {
      case 'aim': {
        const goal = membersOf(word).voters
        refusal = core.reconfigure(Object.fromEntries(goal.map((id) => [id, ''])), nowMs)
        break
      }
      case 'transfer':
        refusal = core.transferTo(word, nowMs)
        break
      case 'prefer':
        core.prefer(word === 'none' ? [] : word.split(','))
        break
      case 'fit':
      case 'unfit':
        core.setFit(name === 'fit', nowMs, 'its disk is full')
        break
      case 'bootstrap':
        core.bootstrap()
        break
      case 'older':
        core.markStoreOlder(nowMs)
        break
      case 'disconnected':
        core.disconnected(word)
        break
      default:
        throw new Error(`no command ${name}`)
    }
    if (refusal !== null) return [`refused ${refusal.code}: ${refusal.message}`]
    return node.act('', nowMs)
  }

  private votersOf(command: Command, { core, id }: ScriptNode): readonly NodeId[] {
    const by = command.values.get('by')
    return by === undefined ? core.members.voters.filter((voter) => voter !== id) : by.split(',')
  }

  private optionsOf(command: Command): Omit<RaftOptions, 'id'> {
    const { options } = this
    const preferred = command.values.get('preferredLeaders')?.split(',')
    return {
      electionMs: command.number('electionMs', options.electionMs),
      heartbeatMs: command.number('heartbeatMs', options.heartbeatMs),
      noticeMs: command.number('noticeMs', options.noticeMs),
      driftMs: command.number('driftMs', options.driftMs),
      frameBytes: command.number('frameBytes', options.frameBytes),
      windowBytes: command.number('windowBytes', options.windowBytes),
      preferredLeaders: preferred ?? options.preferredLeaders,
    }
  }

  private start(id: NodeId, command: Command): void {
    const log = command.text('log', '')
    const min = command.number('begins', 0)
    this.boot(id, log, {
      term: command.number('term', Number(log.at(-1) ?? 0)),
      vote: command.values.get('vote') ?? null,
      members: [{ from: -1, members: this.members }],
      min,
      commit: command.number('commit', min),
      isDoubtful: ['doubtful', 'lost'].some((word) => command.words.includes(word)),
      isNew: command.words.includes('lost'),
    })
  }

  private restart({ core, id, min, storedLog }: ScriptNode): void {
    const { isDoubtful, memberChanges: members, term, vote } = core
    this.boot(id, storedLog, { term, vote, members, min, commit: min, isDoubtful })
  }

  private boot(id: NodeId, log: string, restored: Omit<Restored, 'terms' | 'end'>): void {
    const send = (sent: Sent): void => void this.waiting.push(sent)
    const node = new ScriptNode({ ...this.options, id }, log, restored, this.nowMs, send)
    this.nodes.set(id, node)
    this.told.set(id, node.state(this.nowMs))
  }

  /** Holds elections with the votes of some nodes, until `node` has the role. */
  private become(node: ScriptNode, role: string, voters: readonly NodeId[]): void {
    const { core } = node
    for (let attempt = 0; core.role !== role; attempt++) {
      if (attempt === ELECTIONS_MAX) throw new Error(`${node.id} does not become ${role}`)
      this.nowMs = Math.max(this.nowMs, core.nextDeadlineMs)
      core.tick(this.nowMs)
      let requests = this.requestsOf(node, voters)
      while (core.role !== role && requests.length > 0) {
        for (const sent of requests) if (core.role !== role) this.vote(node, sent)
        requests = this.requestsOf(node, voters)
      }
      node.act('', this.nowMs)
    }
    this.waiting = this.waiting.filter(({ message }) => !message.kind.startsWith('vote'))
  }

  private requestsOf(node: ScriptNode, voters: readonly NodeId[]): Sent[] {
    node.act('', this.nowMs)
    const messages = voters.flatMap((voter) => this.take(`${node.id}>${voter}`))
    const requests = messages.filter(({ message }) => message.kind === 'vote-request')
    this.waiting.push(...messages.filter((sent) => !requests.includes(sent)))
    return requests
  }

  /** A node that is not part of the script grants every vote. */
  private vote(candidate: ScriptNode, { message, to }: Sent): void {
    assert(message.kind === 'vote-request', 'no request for a vote')
    const voter = this.nodes.get(to)
    if (voter === undefined) {
      const { isPre, term } = message
      const vote = { isPre, term, isGranted: true, isDoubtful: false }
      candidate.core.receive(to, { kind: 'vote', ...vote }, this.nowMs)
      return
    }
    voter.core.receive(candidate.id, message, this.nowMs)
    voter.act('', this.nowMs)
    this.deliver(this.take(`${to}>${candidate.id}`))
  }

  /** Takes the messages that wait on a connection, `a>b`, or only the first ones. */
  private take(connection?: string, count = Number.POSITIVE_INFINITY): Sent[] {
    const taken = this.waiting
      .filter(({ from, to }) => connection === undefined || connection === `${from}>${to}`)
      .slice(0, count)
    this.waiting = this.waiting.filter((sent) => !taken.includes(sent))
    return taken
  }

  /** Messages to nodes that are not part of the script are lost. */
  private deliver(messages: readonly Sent[]): string[] {
    return messages.flatMap(({ bytes, from, message, to }) => {
      const node = this.nodes.get(to)
      if (node === undefined) return []
      node.core.receive(from, message, this.nowMs)
      return node.act(bytes, this.nowMs)
    })
  }

  /** `connection`: only the messages between two nodes, in both directions. */
  private runAll(isQuiet: boolean, connection?: string): string[] {
    const back = connection?.split('>').reverse().join('>')
    const lines: string[] = []
    let count = 0
    for (let round = 0; ; round++) {
      if (round === ROUNDS_MAX) throw new Error('the messages do not end')
      const messages = this.take(connection)
      if (back !== undefined) messages.push(...this.take(back))
      if (messages.length === 0) break
      count += messages.length
      lines.push(...this.deliver(messages))
    }
    return isQuiet ? [`${count} messages`, ...lines.filter((line) => !ROUTINE.test(line))] : lines
  }
}
