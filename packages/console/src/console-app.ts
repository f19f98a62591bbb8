import { Admin, AdminError, AdminErrorCode, reported } from '@apogee/admin'
import { isMalformed } from '@apogee/base'
import { inSlices } from '@apogee/env'
import { UniqKeySource } from '@apogee/protocol'
import { changes } from './api/changes.ts'
import type { SessionCalls } from './api/contract.ts'
import type { CallContext, Caller } from './api/handler.ts'
import { inputOf, openapiText } from './api/input.ts'
import { queries } from './api/queries.ts'
import { SharedLists } from './api/shared-lists.ts'
import type { SessionView } from './api/views.ts'
import { History } from './history/history.ts'
import {
  type ConsoleRequest,
  type ConsoleResponse,
  type Failure,
  failureResponse,
  isApiPath,
} from './http/exchange.ts'
import { type GateRules, refusalOf } from './http/gate.ts'
import { Login } from './http/login.ts'
import {
  failureOf,
  fileResponse,
  jsonResponse,
  linesResponse,
  listResponse,
} from './http/responses.ts'

export interface ConsoleSettings extends GateRules {
  readonly isReadOnly: boolean
  /** Null when the console must ask the cluster. Without access control, `openTo` counts as `none`. */
  readonly hasAccessControl: boolean | null
  readonly version: string
}

export interface ConsoleDeps extends Pick<CallContext, 'ownHosts'> {
  /** Has no keys. */
  readonly admin: Admin
  /** Returns the files of the pages by their names. */
  readonly files: () => Promise<Readonly<Record<string, string>>>
  /** Returns bytes that nobody can guess. */
  readonly randomBytes: (size: number) => Buffer
  /** Gets the errors that are bugs. */
  readonly failed: (error: unknown) => void
}

type Handler = (context: CallContext, input: object) => Promise<unknown>

/** Reverse proxies limit the size of response headers, nginx to 4 KiB. */
const PARTIAL_MAX = 8
const HANDLERS = new Map(Object.entries({ ...queries, ...changes }) as [string, Handler][])
const SESSION_CALLS: readonly (keyof SessionCalls)[] = [
  'session.get',
  'session.login',
  'session.logout',
]

const FAILURES = {
  unknown: {
    status: 404,
    code: 'CONSOLE_NOT_FOUND',
    message: 'no such page or API endpoint',
    hint: '/api/openapi.json lists the endpoints',
  },
  method: {
    status: 405,
    code: 'CONSOLE_METHOD',
    message: 'use POST for API calls and GET for pages',
  },
  type: {
    status: 415,
    code: 'CONSOLE_CONTENT_TYPE',
    message: 'API calls require the header Content-Type: application/json',
  },
  login: { status: 401, code: 'CONSOLE_LOGIN_NEEDED', message: 'log in as a cluster user' },
  keys: {
    status: 401,
    code: 'CONSOLE_LOGIN_FAILED',
    message: 'the cluster rejected this username and password',
  },
  readOnly: { status: 403, code: 'CONSOLE_READ_ONLY', message: 'this console is read-only' },
  bug: {
    status: 500,
    code: 'CONSOLE_FAILED',
    message: 'internal console error; see the server log for details',
  },
} as const satisfies Record<string, Failure>

/** Answers the requests for /console/ and /api/. It opens no port and reads no file. */
export class ConsoleApp {
  private readonly settings: ConsoleSettings
  private readonly deps: ConsoleDeps
  private readonly login: Login
  private readonly lists = new SharedLists()
  private readonly history: History
  private readonly ids: UniqKeySource

  constructor(settings: ConsoleSettings, deps: ConsoleDeps) {
    this.settings = settings
    this.deps = deps
    const newToken = (): string => deps.randomBytes(32).toString('base64url')
    const admin = new Admin(deps.admin.transport.sparing(deps.admin.transport.timeoutMs))
    this.login = new Login(admin, settings.hasAccessControl, newToken)
    this.history = new History(deps.admin.transport.clock, this.lists, deps.failed)
    const own = deps.randomBytes(10)
    this.ids = new UniqKeySource(own.subarray(0, 4), own.readUInt16BE(4), own.readInt32BE(6))
  }

  /** Never rejects. `signal` tells that the client has gone. */
  async handle(request: ConsoleRequest, signal: AbortSignal): Promise<ConsoleResponse> {
    try {
      const answer = (await this.refusalOf(request)) ?? (await this.route(request, signal))
      return 'code' in answer ? failureResponse(request.path, answer) : answer
    } catch (error) {
      return failureResponse(request.path, this.describe(error))
    }
  }

  close(): Promise<void> {
    this.history.stop()
    return this.deps.admin.close()
  }

  private async refusalOf(request: ConsoleRequest): Promise<Failure | null> {
    const whileOpen = refusalOf(request, { ...this.settings, openTo: 'none' })
    try {
      return (await this.login.isNeeded()) ? refusalOf(request, this.settings) : whileOpen
    } catch (error) {
      // The pages tell their visitors that the cluster is down, and strangers learn no address of it.
      if (error instanceof AdminError) return whileOpen
      throw error
    }
  }

  private async route(
    request: ConsoleRequest,
    signal: AbortSignal,
  ): Promise<ConsoleResponse | Failure> {
    const { headers, method, path } = request
    const isCall = isApiPath(path) && path !== '/api/openapi.json'
    if (!isCall)
      return method === 'GET' || method === 'HEAD' ? await this.file(request) : FAILURES.method
    const name = path.slice('/api/'.length)
    const handler = HANDLERS.get(name)
    const sessionCall = SESSION_CALLS.find((one) => one === name)
    if (handler === undefined && sessionCall === undefined) return FAILURES.unknown
    if (method !== 'POST') return FAILURES.method
    // A form of another site cannot send this type.
    if (!/^application\/json *(?:;|$)/i.test(headers['content-type'] ?? '')) return FAILURES.type
    const caller = await this.login.callerOf(request)
    if (caller === null && sessionCall === undefined) return FAILURES.login
    if (this.settings.isReadOnly && Object.hasOwn(changes, name)) return FAILURES.readOnly
    const input = inputOf(name, request.body)
    if (isMalformed(input)) return { status: 400, code: input.code, message: input.detail }
    if (sessionCall !== undefined) return await this.session(request, sessionCall, caller, input)
    try {
      return await this.call(request, caller!, (one) =>
        handler!(this.contextOf(one, signal), input),
      )
    } finally {
      if (Object.hasOwn(changes, name)) this.lists.invalidate()
    }
  }

  private async file(request: ConsoleRequest): Promise<ConsoleResponse | Failure> {
    const { path } = request
    if (isApiPath(path)) return fileResponse(request, path, openapiText(this.settings.version))
    // The pages refer to each other by relative addresses, so that a reverse proxy can put them below any path.
    if (path === '/console')
      return { status: 308, headers: { location: 'console/' }, body: new Uint8Array(0) }
    const name = path.slice('/console/'.length) || 'index.html'
    const files = await this.deps.files()
    return Object.hasOwn(files, name) ? fileResponse(request, name, files[name]!) : FAILURES.unknown
  }

  private async call(
    request: ConsoleRequest,
    caller: Caller,
    run: (caller: Caller) => Promise<unknown>,
  ): Promise<ConsoleResponse | Failure> {
    try {
      const transport = caller.admin.transport.scoped()
      const work = run({ ...caller, admin: new Admin(transport) })
      const result = (await reported(transport.scope, work)) as object
      // Not every result has a field for problems, so a header names them too.
      const { downMembers, problems } = transport.scope
      const named = [...problems, ...downMembers].slice(0, PARTIAL_MAX)
      const missed = named.map(({ message }) => message)
      const headers = missed.length > 0 ? { 'apogee-partial': encodeURI(missed.join('\n')) } : {}
      if (!(Symbol.asyncIterator in result)) {
        return await inSlices(transport.clock, listResponse(request, result, headers))
      }
      return linesResponse(result as AsyncIterable<unknown>, (error) => this.describe(error))
    } catch (error) {
      const isRefused = error instanceof AdminError && error.code === AdminErrorCode.NO_PERMISSION
      if (isRefused && (await this.login.hasExpired(request, caller))) return FAILURES.login
      throw error
    }
  }

  private async session(
    request: ConsoleRequest,
    name: keyof SessionCalls,
    caller: Caller | null,
    input: object,
  ): Promise<ConsoleResponse | Failure> {
    if (name === 'session.get') return jsonResponse(request, this.viewOf(caller))
    if (name === 'session.logout') {
      const view = this.viewOf(caller?.user === null ? caller : null)
      return jsonResponse(request, view, { 'set-cookie': this.login.end(request) })
    }
    const { password, user } = input as SessionCalls['session.login']['input']
    const cookie = await this.login.begin(request, user, password)
    if (cookie === null) return FAILURES.keys
    return jsonResponse(request, this.viewOf({ user }), { 'set-cookie': cookie })
  }

  private viewOf(caller: Pick<Caller, 'user'> | null): SessionView {
    const { isReadOnly, version: consoleVersion } = this.settings
    const cluster = caller && {
      nameservers: this.deps.admin.transport.namesrvAddrs,
      consoleVersion,
    }
    return { needsLogin: caller?.user !== null, user: caller?.user ?? null, isReadOnly, cluster }
  }

  private contextOf(caller: Caller, signal: AbortSignal): CallContext {
    const { history, ids, lists, settings } = this
    const newMessageId = (): string => ids.next(caller.admin.transport.clock.wallMs())
    const { ownHosts } = this.deps
    return {
      ...caller,
      signal,
      isReadOnly: settings.isReadOnly,
      history,
      lists,
      ownHosts,
      newMessageId,
    }
  }

  private describe(error: unknown): Failure {
    if (error instanceof AdminError) return failureOf(error)
    this.deps.failed(error)
    return FAILURES.bug
  }
}
