// Turns access control on in a store or in configuration files. Existing secrets stay, so a repetition changes nothing.

import { mkdirSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { type AccessValues, credentialsOf, SERVER_USER } from '@apogee/access'
import { ApogeeError, isMalformed } from '@apogee/base'
import { nodeEnv } from '@apogee/env/node'
import type { SigningCredentials } from '@apogee/remoting'
import { CliError, CliErrorCode } from '../cli/cli-error.ts'
import { accessFileOf } from '../config/access-file.ts'
import { readConfFile } from '../config/conf-file.ts'
import { ConfFileWriter } from '../config/conf-file-writer.ts'
import { resolveSecret } from '../config/secrets.ts'
import { createSecretFile, newPassword } from './secret-file.ts'

export interface Secured {
  /** The store, or the folder of the secrets. It identifies the context. */
  readonly place: string
  /** The first administrator, with the password that it had at first. */
  readonly admin: SigningCredentials
  /** Whether the administrator's password was generated just now. */
  readonly isNew: boolean
  /** The files that were created or changed. */
  readonly written: readonly string[]
  /** Whether one of the servers only counts the requests that it would refuse. */
  readonly isCountOnly: boolean
}

export interface SecureOptions {
  /** Applies to files that have no access control yet, so that a repetition never weakens a cluster. */
  readonly countOnly?: boolean | undefined
}

type Values = Map<string, string>

const ADMIN_KEY = 'initAuthenticationUser'
const SERVER_KEY = 'innerClientAuthenticationCredentials'
const DRY_RUN_KEY = 'accessControlDryRun'
const SWITCHES = ['authenticationEnabled', 'authorizationEnabled']

const CREDENTIALS = [
  {
    key: ADMIN_KEY,
    file: 'admin.password',
    json: (password: string) => JSON.stringify({ username: 'admin', password }),
  },
  {
    key: SERVER_KEY,
    file: 'cluster.secret',
    json: (secretKey: string) => JSON.stringify({ accessKey: SERVER_USER, secretKey }),
  },
] as const

/** The files in a folder of secrets: the administrator's first password, and the password of the servers. */
export const SECRET_FILES: readonly string[] = CREDENTIALS.map(({ file }) => file)

/** Returns the settings that turn access control on with the secrets in `folder`, a path on the server. */
export function accessSettings(folder: string): [key: string, value: string][] {
  return [
    ...SWITCHES.map((key): [string, string] => [key, 'true']),
    ...CREDENTIALS.map(({ file, json, key }): [string, string] => [
      key,
      json(`\${file:${folder}/${file}}`),
    ]),
  ]
}

/** Makes every later start on this store use access control. Throws CLI_FILE, CONFIG_UNREADABLE. */
export async function secureStore(store: string, options: SecureOptions = {}): Promise<Secured> {
  const place = resolve(store)
  const path = accessFileOf(place)
  mkdirSync(place, { recursive: true })
  const lines = [
    '# Access control settings. The secrets are kept here so that the store can be moved.',
    ...SWITCHES.map((key) => `${key}=true`),
    ...CREDENTIALS.map(({ json, key }) => `${key}=${json(newPassword())}`),
    `${DRY_RUN_KEY}=${options.countOnly === true}`,
  ]
  const isNew = createSecretFile(path, `${lines.join('\n')}\n`, place)
  const secured = await secureFiles([path], join(place, 'secrets'), options)
  return isNew ? { ...secured, place, isNew, written: [path] } : { ...secured, place }
}

/**
 * Adds the keys of access control to the files of brokers and NameServers, and keeps their comments and modes. Credentials
 * that one of the files has are used for all. Others are generated into `folder`, and the files refer to them. Throws
 * CLI_FILE, CONFIG_UNREADABLE, CONFIG_SECRET_UNREADABLE, CONFIG_BAD_VALUE.
 */
export async function secureFiles(
  paths: readonly string[],
  folder: string,
  options: SecureOptions = {},
): Promise<Secured> {
  const place = resolve(folder)
  const files = paths.map((path) => ({ path: resolve(path), values: valuesIn(path) }))
  const written: string[] = []
  const shared: Values = new Map()
  let isNew = false
  for (const { file, json, key } of CREDENTIALS) {
    const present = files.map(({ values }) => values.get(key)).find(Boolean)
    if (present !== undefined && files.every(({ values }) => values.get(key))) continue
    if (present?.includes('${')) {
      shared.set(key, present)
      continue
    }
    // A secret that one file has in clear is not spread to the others, which may be readable by more users.
    const path = join(place, present === undefined ? file : `${key}.json`)
    const isCreated = createSecretFile(path, `${present ?? newPassword()}\n`, files[0]!.path)
    if (isCreated) written.push(path)
    isNew ||= isCreated && key === ADMIN_KEY
    shared.set(key, present === undefined ? json(`\${file:${path}}`) : `\${file:${path}}`)
  }
  const admin = adminOf(files[0]!.values.get(ADMIN_KEY) || shared.get(ADMIN_KEY)!)
  for (const { path, values } of files) {
    if (await change(path, values, changesOf(values, shared, options))) written.push(path)
  }
  const isCountOnly = files.some(({ values }) => isTrue(values, DRY_RUN_KEY))
  return { place, admin, isNew, written, isCountOnly }
}

function changesOf(values: Values, shared: Values, { countOnly }: SecureOptions): Values {
  const off = SWITCHES.filter((key) => !isTrue(values, key))
  const changes = new Map(off.map((key) => [key, 'true']))
  for (const [key, value] of shared) if (!values.get(key)) changes.set(key, value)
  const isCounting = countOnly === true
  if (off.length > 0 && isTrue(values, DRY_RUN_KEY) !== isCounting) {
    changes.set(DRY_RUN_KEY, String(isCounting))
  }
  return changes
}

/** Writes changes to a file and to its `values`. Returns whether there were any. */
async function change(path: string, values: Values, changes: Values): Promise<boolean> {
  if (changes.size === 0) return false
  const failure = await new ConfFileWriter(path, nodeEnv()).keep(changes)
  if (failure !== null) {
    const hint =
      'APOGEE_ADMIN_PASSWORD and APOGEE_CLUSTER_SECRET turn access control on without a file'
    throw new CliError(CliErrorCode.FILE, `cannot change ${path}: ${failure}`, { hint })
  }
  for (const [key, value] of changes) values.set(key, value)
  return true
}

function valuesIn(path: string): Values {
  return new Map(readConfFile(path).map(({ key, value }) => [key, value.trim()]))
}

function isTrue(values: Values, key: string): boolean {
  return values.get(key)?.toLowerCase() === 'true'
}

function adminOf(text: string): SigningCredentials {
  const values = { [ADMIN_KEY]: resolveSecret(text, process.env) } as AccessValues
  const admin = credentialsOf(values, ADMIN_KEY)
  if (isMalformed(admin)) throw new ApogeeError('CONFIG_BAD_VALUE', admin.detail)
  return admin!
}
