import type { BrokerConfigValues } from '@apogee/broker'
import { type ServerOptions, ServerWorld } from '@apogee/broker/testing'
import type { SimHost } from '@apogee/env/sim'
import type { SigningCredentials } from '@apogee/remoting'
import { Admin } from '../admin.ts'
import { adminCommands } from '../commands/all-commands.ts'
import {
  type AdminCommand,
  type CommandContext,
  type CommandFiles,
  type CommandOutput,
  type CommandSecrets,
  isStream,
  type Row,
} from '../commands/command.ts'
import { readOptions } from '../commands/read-options.ts'
import { TestConsumer, type TestConsumerOptions } from './test-consumer.ts'

export const NAMESRV = '10.0.1.1:9876'
export const BROKER_1 = '10.0.0.1:10911'
export const BROKER_2 = '10.0.0.2:10911'
export const RAFT_PEERS = 'n0-10.0.0.1:40911;n1-10.0.0.2:40911;n2-10.0.0.3:40911'
export const CLUSTER = 'DefaultCluster'

/** Simulated servers with an Admin for them, and consumers that tests can ask about. */
export class AdminWorld extends ServerWorld {
  readonly admin: Admin
  readonly files: Map<string, string> = new Map()
  /** Files that are not in UTF-8. They take precedence over `files`. */
  readonly encodedFiles: Map<string, Uint8Array> = new Map()
  /** The keys with which commands sign, in place of those of `admin`. */
  commandKeys: SigningCredentials | null = null
  private consumers = 0
  private passwords = 0

  constructor(
    seed: number,
    values: Partial<BrokerConfigValues> = {},
    namesrvAddrs: readonly string[] = [NAMESRV],
    { keys, namesrv = {} }: Pick<ServerOptions, 'namesrv'> & { keys?: SigningCredentials } = {},
  ) {
    super(seed, { namesrv, values: { mappedFileSizeConsumeQueue: 60_000, ...values } })
    const admin = Admin.connect({ namesrvAddrs }, this.world.host('10.0.2.1').boot())
    this.admin = keys === undefined ? admin : signing(admin, keys)
  }

  /** Returns an Admin that signs with other keys. */
  adminWith(keys: SigningCredentials): Admin {
    return signing(this.admin, keys)
  }

  static async start(
    seed: number,
    brokers = 1,
    values: Partial<BrokerConfigValues> = {},
  ): Promise<AdminWorld> {
    const world = new AdminWorld(seed, values)
    await world.startNameServer()
    for (let i = 1; i <= brokers; i++) await world.startBroker(i)
    return world
  }

  /** Starts a NameServer and the Raft group `raft` with the members RAFT_PEERS. */
  static async startRaft(
    seed: number,
    values: Partial<BrokerConfigValues> = {},
  ): Promise<AdminWorld> {
    const world = await AdminWorld.start(seed, 0)
    const raft = {
      brokerName: 'raft',
      enableDLegerCommitLog: true,
      dLegerPeers: RAFT_PEERS,
      ...values,
    }
    for (const id of [0, 1, 2]) await world.startBroker(id + 1, { ...raft, dLegerSelfId: `n${id}` })
    return world
  }

  machine(host: string): SimHost {
    return this.world.host(host)
  }

  /** The machine of the server with this "host:port". */
  machineAt(address: string): SimHost {
    return this.machine(address.slice(0, address.lastIndexOf(':')))
  }

  /** Creates a topic on every broker. The NameServer knows the topic when this resolves. */
  async topic(name: string, queues = 2): Promise<void> {
    await this.settle(this.admin.topics.create(name, { queues }))
    await this.pass(500)
  }

  /** Sends messages with the bodies `m-0`, `m-1` and so on to one queue. */
  async send(
    topic: string,
    count: number,
    options: { queueId?: number; brokerName?: string; tags?: string; keys?: string } = {},
  ): Promise<void> {
    const { queueId = 0, brokerName = 'broker-1', ...rest } = options
    const { admin } = this
    const place = await this.settle(admin.messages.placeFor(topic, brokerName, queueId))
    for (let i = 0; i < count; i++) {
      const message = { topic, body: Buffer.from(`m-${i}`), ...rest }
      await this.settle(admin.messages.send(message, place))
    }
    // The key index is written a little later than the log.
    await this.pass(100)
  }

  /** Starts a consumer on a machine of its own. It is online when this resolves. */
  async consumer(options: TestConsumerOptions): Promise<TestConsumer> {
    this.consumers += 1
    const host = `10.0.3.${this.consumers}`
    const consumer = new TestConsumer(this.world.host(host).boot(), `${host}@test`, options)
    for (const broker of options.brokers ?? [BROKER_1]) {
      await this.settle(consumer.heartbeat(broker))
    }
    return consumer
  }

  /** Runs a command, by mqadmin's name or as `noun verb`. `raw` holds the values that a command line parser gives. */
  run(name: string, raw: Record<string, unknown> = {}): Promise<CommandOutput> {
    return this.settle(this.start(name, raw))
  }

  /** Runs a command and returns the rows of its table. */
  async rows(name: string, raw: Record<string, unknown> = {}): Promise<readonly Row[]> {
    const output = await this.run(name, raw)
    if (output.kind !== 'table') throw new Error(`${name} gave ${output.kind}`)
    return output.rows
  }

  /** Returns the loss that a command would ask about before it runs; null when there is none. */
  loss(name: string, raw: Record<string, unknown> = {}): Promise<string | null> {
    const found = commandOf(name)
    const context = this.context(new AbortController().signal)
    const options = readOptions(found, raw, context.clock.wallMs())
    if (found.loss === undefined) throw new Error(`${name} asks no server`)
    return this.settle(found.loss(context, options))
  }

  /** Asks a command's question, and returns the function that confirms it. */
  async prompt(name: string, raw: Record<string, unknown>): Promise<() => Promise<unknown>> {
    const found = commandOf(name)
    const context = this.context(new AbortController().signal)
    const options = readOptions(found, raw, context.clock.wallMs())
    await this.settle(found.loss!(context, options))
    return async () => {
      const result = found.run(context, options)
      if (!isStream(result)) return result
      const outputs = []
      for await (const output of result) outputs.push(output)
      return outputs
    }
  }

  /** Runs a streaming command and ends it after `count` outputs. */
  async stream(
    name: string,
    raw: Record<string, unknown>,
    count: number,
  ): Promise<CommandOutput[]> {
    const stop = new AbortController()
    const outputs: CommandOutput[] = []
    const result = this.invoke(name, raw, stop.signal)
    if (!isStream(result)) throw new Error(`${name} is no stream`)
    const read = async (): Promise<void> => {
      for await (const output of result) {
        outputs.push(output)
        if (outputs.length >= count) stop.abort()
      }
    }
    await this.settle(read())
    return outputs
  }

  private async start(name: string, raw: Record<string, unknown>): Promise<CommandOutput> {
    const result = this.invoke(name, raw, new AbortController().signal)
    if (isStream(result)) throw new Error(`${name} streams`)
    return result
  }

  private invoke(
    name: string,
    raw: Record<string, unknown>,
    signal: AbortSignal,
  ): ReturnType<AdminCommand['run']> {
    const context = this.context(signal)
    const found = commandOf(name)
    const options = readOptions(found, raw, context.clock.wallMs())
    // `damage` must accept all options that the command accepts.
    found.damage?.(options)
    return found.run(context, options)
  }

  context(signal: AbortSignal): CommandContext {
    const admin = this.commandKeys === null ? this.admin : this.adminWith(this.commandKeys)
    const { transport } = admin
    return {
      admin,
      transport,
      clock: transport.clock,
      signal,
      files: this.fileAccess,
      secrets: this.secrets,
    }
  }

  private readonly secrets: CommandSecrets = {
    generate: () => `generated-${++this.passwords}`,
    inEnvironment: null,
    read: async (path) => Buffer.from(await this.fileAccess.read(path)).toString(),
    ask: () => Promise.reject(new Error('nobody can be asked')),
    changed: () => [],
  }

  private readonly fileAccess: CommandFiles = {
    read: async (path) => {
      const text = this.encodedFiles.get(path) ?? this.files.get(path)
      if (text === undefined) throw new Error(`ENOENT ${path}`)
      return Buffer.from(text)
    },
    write: async (path, bytes) => {
      this.files.set(path, Buffer.from(bytes).toString())
    },
  }
}

function signing({ transport }: Admin, keys: SigningCredentials): Admin {
  return new Admin(transport.signingWith(keys))
}

export function commandOf(name: string): AdminCommand {
  const found = adminCommands.find((one) => one.name === name || one.path?.join(' ') === name)
  if (found === undefined) throw new Error(`no command ${name}`)
  return found
}
