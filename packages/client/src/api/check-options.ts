import { asksForProtection, nearestWord } from '@apogee/base'
import { invalidArgument } from './errors.ts'
import { OPTION_NAMES, otherNameOf, type Taker } from './option-names.ts'
import type { ClientLogger, TlsOptions } from './options.ts'

/**
 * Checks the options that a user has passed to `taker`. Throws RMQ_INVALID_ARGUMENT when `given` is not an object or
 * lacks one of the `required` options. An unknown option is only logged as a warning, because programs that pass one
 * have worked so far, unless it asks for TLS or access control.
 */
export function checkOptions(
  taker: Taker,
  given: object,
  log: ClientLogger,
  required: readonly string[] = [],
): void {
  checkObject(taker, given)
  const { group, codec } = given as { group?: unknown; codec?: unknown }
  if (group !== undefined && typeof group !== 'string') {
    throw invalidArgument(`${taker}: \`group\` must be a string, got ${kindOf(group)}`)
  }
  checkCodec(codec, 'decode')
  const unknown = unknownOf(taker, given)
  for (const name of required) {
    if ((given as Record<string, unknown>)[name] !== undefined) continue
    const meant = unknown.find((one) => one.meant === name)
    const hint = meant === undefined ? '' : ` (found \`${meant.name}\` instead)`
    throw invalidArgument(`${taker}: \`${name}\` is missing${hint}`)
  }
  for (const { name, meant } of unknown) {
    const text = unknownText(taker, name, meant)
    const isOfConnection = Object.hasOwn(OPTION_NAMES[taker], 'tls')
    if (isOfConnection && asksForProtection(name, Reflect.get(given, name)))
      throw invalidArgument(text)
    log.warn({ event: 'option_unknown', option: name }, text)
  }
}

/** Throws RMQ_INVALID_ARGUMENT when `given` is not an object. */
export function checkObject(taker: Taker, given: unknown): void {
  if (typeof given === 'object' && given !== null) return
  throw invalidArgument(`${taker}: expected an object, got ${kindOf(given)}`)
}

function unknownOf(taker: Taker, options: object): { name: string; meant: string | null }[] {
  const known = OPTION_NAMES[taker]
  return Object.entries(options)
    .filter(([name, value]) => value !== undefined && !Object.hasOwn(known, name))
    .map(([name]) => ({ name, meant: suggestName(taker, name) }))
}

function suggestName(taker: Taker, name: string): string | null {
  const known = OPTION_NAMES[taker]
  return otherNameOf(name, known) ?? nearestWord(name, Object.keys(known))
}

function unknownText(taker: Taker, name: string, meant: string | null): string {
  const hint = placeOf(taker, name) ?? (meant === null ? '' : `; did you mean \`${meant}\`?`)
  return `${taker}: unknown ${taker === 'a message' ? 'field' : 'option'} \`${name}\` has no effect${hint}`
}

/** Limits the memory and the log lines of a producer whose messages have generated field names. */
export const UNKNOWN_FIELDS_MAX = 64
const MESSAGE_FIELDS: ReadonlySet<string> = new Set(Object.keys(OPTION_NAMES['a message']))

/**
 * Warns about each unknown field of a message that is not in `reported` yet, and adds it. This runs for every message, so
 * it uses for-in, which reads the keys that V8 caches for each object shape instead of allocating an array.
 */
export function warnOfUnknownFields(
  message: object,
  reported: Set<string>,
  log: ClientLogger,
): void {
  for (const name in message) {
    if (MESSAGE_FIELDS.has(name) || reported.has(name)) continue
    if (reported.size >= UNKNOWN_FIELDS_MAX) return
    if (!Object.hasOwn(message, name) || Reflect.get(message, name) === undefined) continue
    reported.add(name)
    const text = unknownText('a message', name, suggestName('a message', name))
    log.warn({ event: 'option_unknown', option: name }, text)
  }
}

/** Says where `name` belongs when it stands in the wrong one of the two arguments of `producer.send`; else null. */
function placeOf(taker: Taker, name: string): string | null {
  if (taker === 'a message' && Object.hasOwn(OPTION_NAMES['producer.send'], name)) {
    return `; pass it as a send option: send(message, { ${name}: … })`
  }
  if (taker === 'producer.send' && Object.hasOwn(OPTION_NAMES['a message'], name)) {
    return '; set it on the message instead'
  }
  return null
}

/** Writes a value for the text of an error. Text is quoted, so that '5' differs from 5. */
export function shown(value: unknown): string {
  return typeof value === 'string' ? JSON.stringify(value) : String(value)
}

/** Throws RMQ_INVALID_ARGUMENT when a codec was given that lacks the method `needed`, such as `json` without `()`. */
export function checkCodec(codec: unknown, needed: 'encode' | 'decode'): void {
  if (codec === undefined || codec === null) return
  if (typeof (codec as Record<string, unknown>)[needed] === 'function') return
  const text = `codec: expected a codec such as json(), got ${kindOf(codec)} without \`${needed}\``
  throw invalidArgument(text)
}

/** Names the kind of a value for the text of an error: "null", "a string", "an array" … */
export function kindOf(value: unknown): string {
  if (value === undefined || value === null) return String(value)
  if (Array.isArray(value)) return 'an array'
  return typeof value === 'object' ? 'an object' : `a ${typeof value}`
}

const TLS_NAMES =
  'ca, cert, key, pfx, passphrase, minVersion, maxVersion, ciphers, servername, rejectUnauthorized, ' +
  'checkServerIdentity, crl, ecdhCurve, secureOptions, secureProtocol, sigalgs'
/** Options of Node's sockets that restrict nothing here. Programs share one object between several libraries. */
const HARMLESS_TLS_NAMES = [
  'ALPNProtocols',
  'dhparam',
  'enableTrace',
  'handshakeTimeout',
  'honorCipherOrder',
  'host',
  'keepAlive',
  'keepAliveInitialDelay',
  'noDelay',
  'port',
  'requestCert',
  'session',
  'sessionIdContext',
  'sessionTimeout',
  'timeout',
]

export function warnOfUnusedTls(tls: TlsOptions, log: ClientLogger): void {
  for (const name of HARMLESS_TLS_NAMES) {
    if (Reflect.get(tls, name) === undefined) continue
    log.warn(
      { event: 'option_unknown', option: `tls.${name}` },
      `new RocketMQ: option \`tls.${name}\` has no effect`,
    )
  }
}

/** Throws RMQ_INVALID_ARGUMENT for an option that would have no effect, because it may be meant to restrict connections. */
export function checkTls(tls: TlsOptions, createContext: (tls: TlsOptions) => unknown): void {
  for (const [name, value] of Object.entries(tls)) {
    if (value === undefined || TLS_NAMES.split(', ').includes(name)) continue
    if (HARMLESS_TLS_NAMES.includes(name)) continue
    throw invalidArgument(`tls.${name} is not supported; the options are ${TLS_NAMES}`)
  }
  if (tls.checkServerIdentity && typeof tls.checkServerIdentity !== 'function')
    throw invalidArgument('tls.checkServerIdentity must be a function')
  if (tls.ca === '') throw invalidArgument('tls.ca is empty')
  if (!tls.cert !== !tls.key) throw invalidArgument('tls.cert and tls.key must be set together')
  try {
    createContext(tls)
  } catch (error) {
    throw invalidArgument(`tls: an option or the passphrase is invalid: ${String(error)}`)
  }
}
