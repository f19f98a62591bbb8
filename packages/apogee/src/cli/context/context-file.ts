// Reads and writes named connections in one file, ~/.config/apogee/contexts.json. The file contains secret keys, so
// only its owner can read it.
import {
  chmodSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { asksForProtection, decodeText } from '@apogee/base'
import { parseEditedJson } from '../../config/json-text.ts'
import { CliError, CliErrorCode } from '../cli-error.ts'
import type { CliIo } from '../io.ts'

/** Settings for connecting to a cluster. */
export interface Context {
  /** Addresses of the NameServers, each as `host:port`, or the URL of an address server. */
  readonly nameservers: readonly string[]
  readonly description?: string
  readonly accessKey?: string
  readonly secretKey?: string
  readonly securityToken?: string
  readonly namespace?: string
  readonly tls?: ContextTls
}

export interface ContextTls {
  /** Absolute path of a PEM file, as for `cert` and `key`. */
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
  /** Whether to verify the certificates of servers. Default true. */
  readonly verify?: boolean
}

export interface Contexts {
  /** Name of the context that is used when no other is chosen. */
  readonly current: string | null
  readonly contexts: Readonly<Record<string, Context>>
}

const OWNER_ONLY = 0o600
const OWNER_ONLY_FOLDER = 0o700
const FILE_MAX_BYTES = 1024 * 1024
/** Allowed names. They appear in files, prompts and shell commands. */
const NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/

export function isContextName(text: string): boolean {
  return NAME.test(text)
}

/** Returns the path of the user's contexts, below XDG_CONFIG_HOME, APPDATA (on Windows) or ~/.config. */
export function contextFilePath(
  environment: CliIo['environment'],
  platform: string = process.platform,
): string {
  const chosen = environment['XDG_CONFIG_HOME']
  if (chosen !== undefined && chosen !== '') return join(chosen, 'apogee', 'contexts.json')
  const roaming = environment['APPDATA']
  if (platform === 'win32' && roaming !== undefined && roaming !== '') {
    return join(roaming, 'apogee', 'contexts.json')
  }
  const home = environment['HOME']
  return join(
    home === undefined || home === '' ? homeOfUser() : home,
    '.config',
    'apogee',
    'contexts.json',
  )
}

/** Reads the contexts. A missing file means that there are none. Throws CONTEXT_FILE. */
export function loadContexts(path: string): Contexts {
  let text: string
  try {
    if (statSync(path).size > FILE_MAX_BYTES) throw new Error('larger than 1 MiB')
    text = decodeText(readFileSync(path))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return { current: null, contexts: {} }
    throw fileError(path, error)
  }
  try {
    return checked(parseEditedJson(text))
  } catch (error) {
    throw fileError(path, error)
  }
}

/** Replaces the file with the contexts, completely or not at all. Throws CONTEXT_FILE. */
export function saveContexts(path: string, contexts: Contexts): void {
  const temporary = `${path}.${process.pid}.tmp`
  try {
    mkdirSync(dirname(path), { recursive: true, mode: OWNER_ONLY_FOLDER })
    writeFileSync(temporary, `${JSON.stringify({ version: 1, ...contexts }, null, 2)}\n`, {
      mode: OWNER_ONLY,
    })
    // `mode` has an effect on new files only, and this one may be left from an earlier process.
    chmodSync(temporary, OWNER_ONLY)
    renameSync(temporary, path)
  } catch (error) {
    rmSync(temporary, { force: true })
    throw fileError(path, error)
  }
}

/** Whether other users than the owner can read the file. */
export function isOpenToOthers(path: string): boolean {
  if (process.platform === 'win32') return false
  try {
    return (statSync(path).mode & 0o077) !== 0
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return false
    throw fileError(path, error)
  }
}

function fileError(path: string, cause: unknown): CliError {
  const reason = cause instanceof Error ? cause.message : String(cause)
  const hint = 'repair the file, or remove it and add the contexts again'
  return new CliError(CliErrorCode.CONTEXT_FILE, `${path}: ${reason}`, { cause, hint })
}

function checked(value: unknown): Contexts {
  const file = objectOf(value, 'the file')
  const contexts: Record<string, Context> = {}
  for (const [name, one] of Object.entries(objectOf(file['contexts'], 'contexts'))) {
    contexts[name] = checkedContext(name, objectOf(one, name))
  }
  const current = textOf(file['current'] ?? undefined, 'current')
  return {
    current: current !== undefined && Object.hasOwn(contexts, current) ? current : null,
    contexts,
  }
}

function checkedContext(name: string, value: Record<string, unknown>): Context {
  const { nameservers, tls } = value
  if (!Array.isArray(nameservers) || !nameservers.every((one) => typeof one === 'string')) {
    throw new Error(`${name}.nameservers must be an array of strings`)
  }
  const unknown = Object.keys(value).find(
    (key) => key !== 'tls' && asksForProtection(key, value[key]),
  )
  if (unknown !== undefined) throw new Error(`${name}.${unknown} is unknown; use ${name}.tls`)
  const texts = ['description', 'accessKey', 'secretKey', 'securityToken', 'namespace'] as const
  return {
    nameservers,
    ...textMembers(value, texts, name),
    ...(tls === undefined ? {} : { tls: checkedTls(objectOf(tls, `${name}.tls`), name) }),
  }
}

function checkedTls(value: Record<string, unknown>, name: string): ContextTls {
  const { verify } = value
  if (verify !== undefined && typeof verify !== 'boolean') {
    throw new Error(`${name}.tls.verify must be true or false`)
  }
  const files = textMembers(value, ['ca', 'cert', 'key'], `${name}.tls`)
  const unknown = Object.keys(value).find((key) => key !== 'verify' && !(key in files))
  if (unknown !== undefined) throw new Error(`${name}.tls.${unknown} is unknown`)
  return verify === undefined ? files : { ...files, verify }
}

function textMembers<K extends string>(
  value: Record<string, unknown>,
  keys: readonly K[],
  name: string,
): Partial<Record<K, string>> {
  const texts: Partial<Record<K, string>> = {}
  for (const key of keys) {
    const text = textOf(value[key], `${name}.${key}`)
    if (text !== undefined) texts[key] = text
  }
  return texts
}

function objectOf(value: unknown, what: string): Record<string, unknown> {
  if (typeof value === 'object' && value !== null && !Array.isArray(value)) {
    return value as Record<string, unknown>
  }
  throw new Error(`${what} must be an object`)
}

function textOf(value: unknown, what: string): string | undefined {
  if (value === undefined || typeof value === 'string') return value
  throw new Error(`${what} must be a string`)
}

/** A user id without an entry in passwd has no home. `homeFolder` of the env package would load TLS for every command. */
function homeOfUser(): string {
  try {
    return homedir()
  } catch {
    return process.cwd()
  }
}
