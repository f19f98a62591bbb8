// Chooses the NameServers for a command: `-n` or `--context`, then NAMESRV_ADDR, then APOGEE_CONTEXT or the context in
// use, then the address server in Java's properties, then 127.0.0.1:9876.
import { readFileSync } from 'node:fs'
import { addressServerUrl, isAddressServerUrl } from '@apogee/base'
import { javaAddressServer } from '../../config/java-address-server.ts'
import { formatProblem } from '../../config/placed-problem.ts'
import { KEY_PASSWORD_VARIABLE, parseCertificates, parseKey } from '../../tls/pem.ts'
import { tlsProperties, tlsSettings } from '../../tls/tls-settings.ts'
import { CliError, CliErrorCode } from '../cli-error.ts'
import { didYouMean } from '../did-you-mean.ts'
import type { CliIo } from '../io.ts'
import { DEFAULT_NAMESERVER } from './connection-options.ts'
import {
  type Context,
  type Contexts,
  type ContextTls,
  contextFilePath,
  loadContexts,
} from './context-file.ts'

const DEFAULT_NAMESRV_PORT = 9876
const NAMESERVERS_MAX = 64

export interface ConnectionFlags {
  readonly namesrvAddr?: string
  readonly context?: string
  readonly tlsCa?: string
  readonly tlsCert?: string
  readonly tlsKey?: string
}

export interface Connection {
  /** Addresses, each as `host:port`, or the URL of an address server, which `withFetchedNameservers` replaces. */
  readonly nameservers: readonly string[]
  /** Source of the addresses, for messages. */
  readonly source: 'flag' | 'environment' | 'context' | 'default'
  /** Name of the context whose keys and TLS are used, if any. */
  readonly context: string | null
  readonly credentials: { accessKey: string; secretKey: string; securityToken?: string } | null
  readonly namespace: string | null
  readonly tls: TlsSettings | null
}

/** Contents of PEM files. */
interface TlsSettings {
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
  readonly rejectUnauthorized: boolean
}

/**
 * Finds out how to connect, from flags, environment and contexts. When the NameServers are given by `-n` or
 * NAMESRV_ADDR and no context is named, the context in use is ignored, except that its keys are sent to its own
 * NameServers. Throws CONTEXT_NOT_FOUND, CONTEXT_FILE, CONNECTION_INVALID.
 */
export function resolveConnection(
  flags: ConnectionFlags,
  environment: CliIo['environment'],
  load: () => Contexts = () => loadContexts(contextFilePath(environment)),
): Connection {
  const fromEnvironment = nonEmpty(environment['NAMESRV_ADDR'])
  const named = flags.context ?? nonEmpty(environment['APOGEE_CONTEXT'])
  const isContextAsked = flags.context !== undefined
  const context = contextToUse(
    named,
    load,
    flags.namesrvAddr !== undefined || fromEnvironment !== undefined,
  )
  const chosen =
    chooseNameservers(flags.namesrvAddr, fromEnvironment, context, isContextAsked) ??
    fallback(environment)
  const nameservers = readNameservers(chosen.text)
  const java = context?.value.tls === undefined ? javaTls(environment) : undefined
  return {
    nameservers,
    source: chosen.source,
    context: context?.name ?? null,
    credentials: credentialsOf(environment, context?.value ?? ownerOf(nameservers, load)),
    namespace: context?.value.namespace ?? null,
    tls: tlsOf(
      flags,
      context?.value.tls ?? java,
      environment[KEY_PASSWORD_VARIABLE] ?? java?.keyPassword,
    ),
  }
}

interface NamedContext {
  readonly name: string
  readonly value: Context
}

function contextToUse(
  named: string | undefined,
  load: () => Contexts,
  areNameserversGiven: boolean,
): NamedContext | null {
  if (named === undefined && areNameserversGiven) return null
  const { contexts, current } = load()
  const name = named ?? current
  if (name === null) return null
  const value = Object.hasOwn(contexts, name) ? contexts[name] : undefined
  if (value !== undefined) return { name, value }
  const meant = didYouMean(name, Object.keys(contexts))
  const details = meant === null ? {} : { hint: `did you mean ${meant}?` }
  throw new CliError(CliErrorCode.CONTEXT_NOT_FOUND, `unknown context ${name}`, details)
}

/**
 * Returns a context that has all these NameServers, preferably the current one. Contexts with TLS are excluded, so that
 * their keys are never sent in plain text.
 */
function ownerOf(nameservers: readonly string[], load: () => Contexts): Context | undefined {
  try {
    const { contexts, current } = load()
    const owners = Object.entries(contexts).filter(
      ([, context]) =>
        context.tls === undefined &&
        nameservers.every((address) => context.nameservers.includes(address)),
    )
    // Several contexts for one cluster are different users, and guessing could grant unintended permissions.
    const [owner] = owners.length === 1 ? owners : owners.filter(([name]) => name === current)
    return owner?.[1]
  } catch {
    // A call that names its NameServers works although the file of contexts is damaged.
    return undefined
  }
}

interface Chosen {
  readonly text: string
  readonly source: Connection['source']
}

function chooseNameservers(
  flag: string | undefined,
  environment: string | undefined,
  context: NamedContext | null,
  isContextAsked: boolean,
): Chosen | null {
  if (flag !== undefined) return { text: flag, source: 'flag' }
  const own = context?.value.nameservers.join(';')
  if (isContextAsked && own !== undefined) return { text: own, source: 'flag' }
  if (environment !== undefined) return { text: environment, source: 'environment' }
  if (own !== undefined) return { text: own, source: 'context' }
  return null
}

function fallback(environment: CliIo['environment']): Chosen {
  const java = new Map(javaAddressServer(environment).map(({ key, value }) => [key, value]))
  const domain = java.get('rmqAddressServerDomain')
  if (domain === undefined) return { text: DEFAULT_NAMESERVER, source: 'default' }
  const url = addressServerUrl(domain, java.get('rmqAddressServerSubGroup'))
  if (url === null) throw invalid(`rocketmq.namesrv.domain=${domain} must be a host or host:port`)
  return { text: url, source: 'environment' }
}

/** Replaces the URL of an address server with the list that it returns now. Rejects with NAMESRV_LOOKUP_FAILED. */
export async function withFetchedNameservers<C extends Pick<Connection, 'nameservers'>>(
  connection: C,
  timeoutMs?: number,
): Promise<C> {
  const [url = ''] = connection.nameservers
  if (!isAddressServerUrl(url)) return connection
  const { fetchNameServers } = await import('../../address-server/fetch-name-servers.ts')
  return { ...connection, nameservers: await fetchNameServers(url, { timeoutMs }) }
}

/**
 * Parses NameServer addresses: `host`, `host:port` or `[v6]:port`, with `;` or `,` between them, or one URL of an address
 * server. Throws CONNECTION_INVALID.
 */
export function readNameservers(text: string): string[] {
  if (isAddressServerUrl(text.trim())) return [text.trim()]
  if (text.includes('://')) {
    const example = 'http://10.0.0.9:8080/rocketmq/nsaddr'
    throw invalid(
      `an address server must be one URL with a path and without credentials, such as ${example}`,
    )
  }
  const parts = text.split(/[;,]/).map((part) => part.trim())
  const addresses = parts.filter((part) => part !== '').map(readAddress)
  if (addresses.length === 0)
    throw invalid(`${JSON.stringify(text)} contains no NameServer address`)
  if (addresses.length > NAMESERVERS_MAX)
    throw invalid(`too many NameServers; the limit is ${NAMESERVERS_MAX}`)
  return [...new Set(addresses)]
}

function readAddress(text: string): string {
  const match = /^(?:\[([0-9A-Fa-f:.%]+)\]|([^:[\]\s/]+))(?::([0-9]{1,5}))?$/.exec(text)
  const port = match?.[3] === undefined ? DEFAULT_NAMESRV_PORT : Number(match[3])
  if (match === null || port < 1 || port > 65_535) {
    throw invalid(`${JSON.stringify(text.slice(0, 80))} is not a valid address (host:port)`)
  }
  return match[1] === undefined ? `${match[2]}:${port}` : `[${match[1]}]:${port}`
}

function credentialsOf(
  environment: CliIo['environment'],
  context: Context | undefined,
): Connection['credentials'] {
  const accessKey = nonEmpty(environment['APOGEE_ACCESS_KEY'])
  const secretKey = nonEmpty(environment['APOGEE_SECRET_KEY'])
  if ((accessKey === undefined) !== (secretKey === undefined)) {
    throw invalid('APOGEE_ACCESS_KEY and APOGEE_SECRET_KEY must be set together')
  }
  if (accessKey !== undefined && secretKey !== undefined) {
    return withToken(accessKey, secretKey, nonEmpty(environment['APOGEE_SECURITY_TOKEN']))
  }
  if (context?.accessKey === undefined || context.secretKey === undefined) return null
  return withToken(context.accessKey, context.secretKey, context.securityToken)
}

function withToken(
  accessKey: string,
  secretKey: string,
  securityToken: string | undefined,
): NonNullable<Connection['credentials']> {
  const keys = { accessKey, secretKey }
  return securityToken === undefined ? keys : { ...keys, securityToken }
}

/** The files of the flags go before those of the context. */
function tlsOf(
  { tlsCa, tlsCert, tlsKey }: ConnectionFlags,
  own: Context['tls'],
  keyPassword: string | undefined,
): TlsSettings | null {
  if ((tlsCert === undefined) !== (tlsKey === undefined)) {
    throw invalid('--tls-cert and --tls-key must be used together')
  }
  if ((own ?? tlsCa ?? tlsCert) === undefined) return null
  const [ca, cert, key] = [tlsCa ?? own?.ca, tlsCert ?? own?.cert, tlsKey ?? own?.key]
  return {
    ...(ca === undefined ? {} : { ca: authoritiesOf(ca) }),
    ...(cert === undefined || key === undefined ? {} : pairOf(cert, key, keyPassword)),
    rejectUnauthorized: tlsCa !== undefined || (own?.verify ?? true),
  }
}

function pairOf(certPath: string, keyPath: string, password?: string): Partial<TlsSettings> {
  try {
    const cert = parseCertificates(certPath, readFileSync(certPath)).pem
    const key = parseKey(keyPath, readFileSync(keyPath), password)
    // Commands without a certificate do not load TLS here.
    process.getBuiltinModule('node:tls').createSecureContext({ cert, key })
    return { cert, key }
  } catch (cause) {
    const text = `${certPath} and ${keyPath} are not a matching certificate and key: ${(cause as Error).message}`
    throw new CliError(CliErrorCode.CONNECTION_INVALID, text, { cause })
  }
}

function authoritiesOf(path: string): string {
  try {
    return parseCertificates(path, readFileSync(path)).pem
  } catch (cause) {
    const reason = (cause as Error).message
    const text = `TLS file ${path}: ${reason}`
    throw new CliError(CliErrorCode.CONNECTION_INVALID, text, { cause })
  }
}

/** Returns the TLS that Java properties give RocketMQ's mqadmin. */
function javaTls(
  environment: CliIo['environment'],
): (ContextTls & { keyPassword?: string }) | undefined {
  if (tlsProperties(environment).size === 0) return undefined
  const { problems, tls } = tlsSettings({}, environment)
  const error = problems.find(
    ({ key, severity }) => severity === 'error' && !key.startsWith('tls.server.'),
  )
  if (error !== undefined) throw invalid(formatProblem(error))
  const isEnabled = tls.clientEnabled || tls.mode === 'enforcing'
  return isEnabled ? { ...tls.client, verify: tls.client.authServer } : undefined
}

function nonEmpty(text: string | undefined): string | undefined {
  return text === undefined || text.trim() === '' ? undefined : text
}

function invalid(message: string): CliError {
  return new CliError(CliErrorCode.CONNECTION_INVALID, message)
}
