import { isMalformed, type Logger, parseIpAddress, silentLogger } from '@apogee/base'
import { ManualClock } from '@apogee/env/testing'
import type { Access, Connection } from '@apogee/remoting'
import { AccessControl, type AccessDeps } from '../access-control.ts'
import { type AccessValues, accessDefaults } from '../access-keys.ts'
import { parseActions, type Rule } from '../model.ts'
import { RequestGuard } from '../request-guard.ts'
import { type Fields, frameOf, signed, type TestRequest } from './frames.ts'

/** Reads a rule such as `Allow Pub,Sub Topic:orders 10.0.0.0/8`. */
export function ruleOf(text: string, policy: Rule['policy'] = 'Custom'): Rule {
  const [decision, words, resource, ...sourceIps] = text.split(' ') as [string, string, string]
  const actions = parseActions(words.split(','))
  if (isMalformed(actions)) throw new Error(actions.detail)
  return { policy, resource, actions, sourceIps, decision: decision as Rule['decision'] }
}

/** Signs with the password that `Guarded` gives to a user. */
export function signedBy(user: string, fields: Fields = [], body?: Buffer): Fields {
  return signed(user, `${user}-password`, fields, body)
}

/** The access control of one server with its guard. It has the Super users `admin` and `server`. */
export class Guarded {
  readonly clock: ManualClock = new ManualClock()
  readonly warnings: object[] = []
  readonly values: AccessValues
  readonly control: AccessControl
  readonly guard: RequestGuard

  constructor(values: Partial<AccessValues> = {}, deps: Partial<AccessDeps> = {}) {
    this.values = {
      ...accessDefaults(),
      authenticationEnabled: true,
      authorizationEnabled: true,
      initAuthenticationUser: '{"username":"admin","password":"admin-password"}',
      innerClientAuthenticationCredentials: '{"accessKey":"server","secretKey":"server-password"}',
      ...values,
    }
    const log: Logger = { ...silentLogger, warn: (fields) => this.warnings.push(fields) }
    const usual = { clock: this.clock, log, clusterNames: () => ['main'] }
    this.control = new AccessControl(this.values, { ...usual, ...deps })
    this.guard = new RequestGuard(this.control)
  }

  add(user: string, ...rules: (string | Rule)[]): this {
    const { table } = this.control
    table.create(user, { passwords: [`${user}-password`], isSuper: false, isEnabled: true })
    table.putRules(
      user,
      rules.map((rule) => (typeof rule === 'string' ? ruleOf(rule) : rule)),
    )
    return this
  }

  /** Returns the text with which the guard refuses a request; null when the request may be served. */
  refusal(
    access: Access | undefined,
    request: Fields | TestRequest,
    { alwaysEnforced = false, host = '10.0.0.7' }: { alwaysEnforced?: boolean; host?: string } = {},
  ): string | null {
    const peer = { remoteAddress: `${host}:4711`, remoteHost: parseIpAddress(host) }
    const frame = frameOf('fields' in request ? request : { fields: request })
    const declared = access === undefined ? { alwaysEnforced } : { access, alwaysEnforced }
    return this.guard.check(frame, peer as Connection, declared)?.remark ?? null
  }
}
