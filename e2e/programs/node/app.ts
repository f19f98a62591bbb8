// Runs the Node.js programs with the client of the source tree in the first argument. See ../driver.ts for the protocol.
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import type { RocketMQ, RocketMQOptions } from '@apogee/client'

const FILES: Readonly<Record<string, string>> = { producing: './producing.ts' }

const library = (await import(join(process.argv[2]!, 'packages/client/src/mod.ts'))) as {
  RocketMQ: typeof RocketMQ
}

export class App {
  readonly id: string
  respond: (result: string) => void = () => {}
  private readonly address: string

  constructor(id: string, address: string) {
    this.id = id
    this.address = address
  }

  connect(options: RocketMQOptions = {}): RocketMQ {
    return new library.RocketMQ({ nameservers: this.address, requestTimeoutMs: 30_000, ...options })
  }

  operator(...words: string[]): Promise<string> {
    this.print('request', ...words)
    return new Promise((resolve) => {
      this.respond = resolve
    })
  }

  /** Observes the result of a call, or the code of its error. */
  async attempt(name: string, call: () => Promise<string>): Promise<void> {
    this.print('observe', name, await call().catch(({ code }: { code: string }) => code))
  }

  async run(file: string, name: string): Promise<void> {
    try {
      const programs = (await import(FILES[file]!)) as Record<string, (app: App) => Promise<void>>
      await programs[name]!(this)
    } catch (error) {
      this.print('observe', 'error', String(error))
    }
    this.print('done')
  }

  private print(kind: string, ...fields: string[]): void {
    console.log(`${kind}\t${this.id}\t${fields.join('\t')}`)
  }
}

const apps = new Map<string, App>()
/** Programs run one at a time, because the last one stops a master. */
let previous = Promise.resolve()
for await (const line of createInterface({ input: process.stdin })) {
  const [kind, id = '', value = '', file = '', name = ''] = line.split('\t')
  if (kind === 'response') {
    apps.get(id)!.respond(value)
    continue
  }
  const app = new App(id, value)
  apps.set(id, app)
  previous = previous.then(() => app.run(file, name))
}
process.exit()
