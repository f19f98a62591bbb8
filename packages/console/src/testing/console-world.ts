import { deepEqual } from 'node:assert/strict'
import { Admin } from '@apogee/admin'
import { DeadLetterWorld } from '@apogee/admin/testing'
import { Prng } from '@apogee/base'
import { type BrokerNode, credentialsFor, SECURED } from '@apogee/broker/testing'
import { Validator } from '@cfworker/json-schema'
import openapi from '../api/openapi.json' with { type: 'json' }
import { ConsoleApp, type ConsoleSettings } from '../console-app.ts'
import type { ConsoleRequest } from '../http/exchange.ts'

export interface Answer<Value = Record<string, unknown>> {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly text: string
  /** The result; for a stream, its last line. */
  readonly value: Value
  readonly code: string | undefined
}

export const CALL_NAMES: readonly string[] = Object.keys(openapi.paths).map((path) => path.slice(1))

/** A simulated broker with the topic `orders` and the group `billing`, and a console on the machine 10.0.2.2. */
export class ConsoleWorld extends DeadLetterWorld {
  app!: ConsoleApp
  readonly master: BrokerNode = this.node('10.0.0.1', { brokerName: 'broker-1' })
  /** The errors that the console has reported as bugs. */
  readonly bugs: unknown[] = []
  /** The cookie of the browser. */
  cookie = ''

  static async open(
    seed: number,
    isSecured: boolean,
    settings: Partial<ConsoleSettings> = {},
  ): Promise<ConsoleWorld> {
    const world = isSecured
      ? new ConsoleWorld(seed, SECURED, undefined, {
          keys: credentialsFor('admin'),
          namesrv: SECURED,
        })
      : new ConsoleWorld(seed)
    await world.startNameServer()
    await world.master.start()
    await world.pass(200)
    await world.prepare()
    const random = new Prng(seed)
    const usual = {
      isReadOnly: false,
      hosts: [],
      openTo: 'all',
      hasAccessControl: null,
      version: '1.2.3',
    } as const
    world.app = new ConsoleApp(
      { ...usual, ...settings },
      {
        admin: Admin.connect({ namesrvAddrs: world.nameservers }, world.machine('10.0.2.2').boot()),
        ownHosts: () => ['10.0.2.2'],
        files: async () => ({ 'index.html': '<p>hello'.repeat(500) }),
        randomBytes: (size) => Buffer.from(Array.from({ length: size }, () => random.below(256))),
        failed: (bug) => world.bugs.push(bug),
      },
    )
    return world
  }

  async request<Value = Record<string, unknown>>(
    changes: Partial<ConsoleRequest>,
  ): Promise<Answer<Value>> {
    const usual = {
      method: 'GET',
      path: '/console/',
      body: new Uint8Array(0),
      peer: '127.0.0.1',
      isTls: false,
      voucher: null,
    }
    const request = {
      ...usual,
      ...changes,
      headers: { host: 'localhost:8082', cookie: this.cookie, ...changes.headers },
    }
    const read = async (): Promise<Omit<Answer, 'value' | 'code'>> => {
      const { body, ...head } = await this.app.handle(request, new AbortController().signal)
      let text = ''
      for await (const chunk of body instanceof Uint8Array ? [body] : body)
        text += Buffer.from(chunk).toString()
      return { ...head, text }
    }
    const answer = await this.settle(read())
    const isJson = answer.headers['content-type']?.includes('json') === true
    const value = (isJson ? JSON.parse(answer.text.trimEnd().split('\n').at(-1)!) : {}) as Value & {
      error?: { code: string }
    }
    this.cookie = answer.headers['set-cookie']?.split(';')[0] ?? this.cookie
    return { ...answer, value, code: value.error?.code }
  }

  /** Makes a call as the pages do, and asserts that a result is as openapi.json describes it. */
  async call<Value = Record<string, unknown>>(
    name: string,
    input: unknown = {},
    changes: Partial<ConsoleRequest> = {},
  ): Promise<Answer<Value>> {
    const headers = { 'content-type': 'application/json', ...changes.headers }
    const body = Buffer.from(JSON.stringify(input))
    const answer = await this.request<Value>({
      method: 'POST',
      path: `/api/${name}`,
      body,
      ...changes,
      headers,
    })
    if (answer.status === 200)
      deepEqual(outputValidator(name).validate(answer.value).errors, [], name)
    return answer
  }

  logIn(user: string, changes: Partial<ConsoleRequest> = {}): Promise<Answer> {
    return this.call('session.login', { user, password: credentialsFor(user).secretKey }, changes)
  }
}

type Paths = Record<
  string,
  { post: { responses: { 200: { content: Record<string, { schema: object }> } } } }
>

function outputValidator(name: string): Validator {
  const { content } = (openapi.paths as unknown as Paths)[`/${name}`]!.post.responses[200]
  const text = JSON.stringify({
    ...Object.values(content)[0]!.schema,
    $defs: openapi.components.schemas,
  })
  return new Validator(
    JSON.parse(text.replaceAll('#/components/schemas/', '#/$defs/')) as object,
    '2020-12',
  )
}
