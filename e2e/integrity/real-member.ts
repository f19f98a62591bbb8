// The members of a damage trial as real processes, with their stores in real directories.
import {
  existsSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { join, relative } from 'node:path'
import { credentialsFor } from '@apogee/broker/testing'
import { DAMAGE_SUMMARY_KEY, type DamageSummary, RequestCode } from '@apogee/protocol'
import type { LostMessages } from '@apogee/store'
import type { Files, Member, Report } from '../../sim/damage/site.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { RawClient } from '../harness/raw-client.ts'

export class RealMember implements Member {
  readonly name: string
  readonly address: string
  readonly isWitness: boolean
  readonly files: Files
  readonly node: BrokerNode
  refusal: Member['refusal'] = null
  private outputStart = 0

  constructor(node: BrokerNode) {
    this.name = node.name
    this.address = node.address
    this.isWitness = node.conf['dLegerWitnesses'] === node.name
    this.files = filesIn(node.storeDir)
    this.node = node
  }

  get isMaster(): boolean {
    return this.node.role !== 'SLAVE'
  }

  set isMaster(isMaster: boolean) {
    this.node.role = isMaster ? 'SYNC_MASTER' : 'SLAVE'
    this.node.brokerId = isMaster ? 0 : 1
  }

  async start(): Promise<void> {
    const { node } = this
    if (node.isRunning || this.refusal !== null) return
    this.outputStart = existsSync(node.outputFile) ? statSync(node.outputFile).size : 0
    try {
      await node.start()
    } catch (error) {
      const line = this.linesSinceStart().find((one) => one.includes('start_failed'))
      const code = /\bcode\W+([A-Z_]+)/.exec(line ?? '')?.[1] ?? null
      this.refusal = { code, message: line ?? (error as Error).message }
    }
  }

  stop(): Promise<void> {
    return this.node.stop()
  }

  async report(): Promise<Report | null> {
    const table = await runtimeInfo(this.address).catch(() => null)
    if (table === null) return null
    const lastPassMs = Number(table['scrubLastPassTimestamp'])
    const text = table[DAMAGE_SUMMARY_KEY]
    if (text === undefined) return { lastPassMs, kinds: [], open: [] }
    const { repaired, unrepaired } = JSON.parse(text) as DamageSummary
    const open = unrepaired.map((damage) => {
      const listed = damage.messages.reduce((sum, { from, to }) => sum + to - from, 0)
      return listed < damage.lostMessages ? { ...damage, messages: this.loggedLosses() } : damage
    })
    return { lastPassMs, kinds: [...unrepaired, ...repaired].map(({ kind }) => kind), open }
  }

  /** The runtime info lists only the first ranges of lost messages, and the log has all. */
  private loggedLosses(): LostMessages[] {
    return this.linesSinceStart()
      .filter((line) => line.includes('"event":"messages_lost"'))
      .flatMap((line) => (JSON.parse(line) as { messages: LostMessages[] }).messages)
  }

  private linesSinceStart(): string[] {
    return readFileSync(this.node.outputFile)
      .subarray(this.outputStart)
      .toString()
      .split('\n')
      .slice(0, -1)
  }
}

async function runtimeInfo(address: string): Promise<Readonly<Record<string, string>> | null> {
  const client = await RawClient.connect(address)
  client.keys = credentialsFor('admin')
  try {
    const { body, code } = await client.request(RequestCode.GET_BROKER_RUNTIME_INFO, {})
    if (code !== 0) return null
    return (JSON.parse(body.toString()) as { table: Record<string, string> }).table
  } finally {
    client.close()
  }
}

export function filesIn(root: string): Files {
  return {
    list: () =>
      readdirSync(root, { recursive: true, withFileTypes: true })
        .filter((entry) => entry.isFile())
        .map(({ name, parentPath }) => relative(root, join(parentPath, name)))
        .sort(),
    read: (path) => readFileSync(join(root, path)),
    overwrite(path, bytes) {
      const file = join(root, path)
      const { atimeMs, mtimeMs } = statSync(file)
      writeFileSync(file, bytes)
      utimesSync(file, atimeMs / 1000, mtimeMs / 1000)
    },
    remove: (path) => rmSync(join(root, path)),
  }
}
