import { existsSync, readFileSync, statSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { credentialsOf } from '@apogee/access'
import { AdminErrorCode, type Problem } from '@apogee/admin'
import { ApogeeError, isMalformed } from '@apogee/base'
import { type BrokerConfigValues, resetPassword, storedAdministrator } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'
import type { SigningCredentials } from '@apogee/remoting'
import { CliError, CliErrorCode, usageError } from '../../cli/cli-error.ts'
import {
  type Connection,
  type ConnectionFlags,
  resolveConnection,
  withFetchedNameservers,
} from '../../cli/context/connection.ts'
import { DEFAULT_NAMESERVER } from '../../cli/context/connection-options.ts'
import type { Context } from '../../cli/context/context-file.ts'
import { connectionAdmin } from '../../cli/context/open-admin.ts'
import type { CliIo } from '../../cli/io.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import { writeOutput } from '../../cli/output/write-output.ts'
import { brokerSettings } from '../../config/broker-settings.ts'
import { flagsOf } from '../../process/server-options.ts'
import { commandSecrets, updateContexts } from '../../secure/command-secrets.ts'
import { descriptionOf, keepContext, nameserversOfPlace } from '../../secure/keep-context.ts'
import { readNodes } from '../cluster/node-folders.ts'
import { NodeProcess } from '../cluster/node-process.ts'

export interface ResetFlags extends ConnectionFlags, OutputFlags {
  readonly store?: string
  readonly dir?: string
  readonly config?: string
  readonly passwordFile?: string
  readonly askPassword?: boolean
}

/** Runs `apogee access reset-password`. */
export async function resetLostPassword(
  io: CliIo,
  name: string | null,
  given: ResetFlags,
): Promise<number> {
  const flags = withClusterFile(given)
  const values = valuesOf(io, flags)
  const store = values.storePathRootDir
  const first = keysIn(values, 'initAuthenticationUser')?.accessKey ?? 'admin'
  const user = name ?? first
  const secrets = commandSecrets(io, flags)
  const asked = flags.askPassword === true ? await secrets.ask() : secrets.inEnvironment
  const chosen = flags.passwordFile === undefined ? asked : await secrets.read(flags.passwordFile)
  const keys = { accessKey: user, secretKey: chosen ?? secrets.generate() }
  let connection = resolveConnection(withNameservers(io, flags, values), io.environment)
  checkOwner(store)
  let outcome: { isCreated: boolean; problems: readonly Problem[] }
  try {
    const done = await resetPassword(store, user, keys.secretKey, nodeEnv())
    outcome = { isCreated: done === 'created', problems: [] }
  } catch (error) {
    const credentials = keysIn(values, 'innerClientAuthenticationCredentials')
    if ((error as { code?: unknown }).code !== 'STORE_LOCKED') throw error
    connection = credentials
      ? { ...connection, credentials }
      : await connectionOfStore(store, [resolveConnection(flags, io.environment), connection])
    outcome = await resetWhileRunning(connection, keys)
  }
  const notes = updateContexts(io.environment, keys, connection.nameservers, (one) =>
    isOfStore(one, store, flags),
  )
  const head = outcome.isCreated
    ? `${user} was created as a Super user.`
    : `${user} has a new password.`
  const shown = chosen === null ? ` It is shown only once:\n  ${keys.secretKey}` : ''
  const value = {
    user,
    isCreated: outcome.isCreated,
    ...(chosen === null ? { password: keys.secretKey } : {}),
  }
  const { problems } = outcome
  const code = await writeOutput(
    io,
    { kind: 'done', message: `${head}${shown}`, value, notes, problems },
    flags,
  )
  if (notes.length === 0 && user === first) {
    const secured = { admin: keys, isNew: true, place: store }
    const context = keepContext(io.environment, secured, connection.nameservers)
    await io.err.write(`The CLI signs as ${user} (context ${context}).\n`)
  }
  return code
}

/**
 * Chooses a broker of the cluster in `--dir`, or in ./cluster when there is no ./store. A broker that runs is preferred,
 * because it shares the change at once.
 */
function withClusterFile(flags: ResetFlags): ResetFlags {
  const { config, dir, store } = flags
  if (dir === undefined && ((config ?? store) !== undefined || existsSync('store'))) return flags
  const brokers = readNodes(resolve(dir ?? 'cluster')).filter(({ kind }) => kind === 'broker')
  const chosen = brokers.find((node) => new NodeProcess(node).state === 'running') ?? brokers[0]
  if (chosen !== undefined) return { ...flags, config: chosen.conf }
  if (dir === undefined) return flags
  throw usageError(`there is no cluster in ${resolve(dir)}`)
}

/** Reads the configuration as `apogee start` does, or with a file as `apogee broker` does. */
function valuesOf({ environment }: CliIo, { config: path, store }: ResetFlags): BrokerConfigValues {
  const folder = store ?? (path === undefined ? 'store' : undefined)
  const flags = flagsOf([], [['storePathRootDir', folder && resolve(folder), '--store']])
  return brokerSettings({ path, flags, environment }).config.values
}

function keysIn(
  ...key: Parameters<typeof credentialsOf>
): Pick<SigningCredentials, 'accessKey' | 'secretKey'> | null {
  const keys = credentialsOf(...key)
  return isMalformed(keys) ? null : keys
}

/** The NameServers of this store count, not those of the context in use, which may be another cluster's. */
function withNameservers(
  io: CliIo,
  flags: ResetFlags,
  values: BrokerConfigValues,
): ConnectionFlags {
  if ((flags.namesrvAddr ?? flags.context) !== undefined) return flags
  const own = nameserversOfPlace(io.environment, values.storePathRootDir)?.join(';')
  return { ...flags, namesrvAddr: own || values.namesrvAddr || DEFAULT_NAMESERVER }
}

/** Several stores can take turns on one port, so a context that was made for another place keeps its password. */
function isOfStore({ description = '' }: Context, store: string, { config }: ResetFlags): boolean {
  if (!description.startsWith(descriptionOf(''))) return true
  const conf = config === undefined ? '' : readFileSync(config, 'utf8')
  const place = description.slice(descriptionOf('').length)
  return place === store || conf.includes(`\${file:${place}`)
}

/** A file that another user has rewritten, even root, could no longer be read by the broker. */
function checkOwner(store: string): void {
  const path = join(store, 'config', 'users.json')
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats === undefined) {
    const hint = 'use --store or -c to select a broker that has run with access control'
    throw usageError(`${store} has no users`, hint)
  }
  if (stats.uid === (process.geteuid?.() ?? stats.uid)) return
  // A running broker writes the file itself.
  const lock = existsSync(`${store}/lock`) ? nodeEnv().disk.lock(`${store}/lock`) : undefined
  if (lock === null) return
  lock?.release()
  const hint = `run the command as that user, for example with: sudo -u '#${stats.uid}'`
  throw new CliError(CliErrorCode.FILE, `${path} is owned by uid ${stats.uid}`, { hint })
}

/** Signs as a Super user of the store. A candidate may lead to another cluster, so its users must be those of the store. */
async function connectionOfStore(store: string, candidates: Connection[]): Promise<Connection> {
  const credentials = storedAdministrator(store, nodeEnv())
  let reason = 'the store has no enabled Super user'
  for (const candidate of credentials === null ? [] : candidates) {
    try {
      await using admin = connectionAdmin(
        await withFetchedNameservers({ ...candidate, credentials }),
      )
      const { results } = await admin.access.status()
      if (results.some(({ status }) => status.digest === credentials?.digest))
        return { ...candidate, credentials }
      reason = `${candidate.nameservers.join(';')} has a different set of users`
    } catch (error) {
      if (!(error instanceof ApogeeError)) throw error
      reason = error.message
    }
  }
  const advice =
    'select its cluster with --context or with -n and --tls-ca, pass its configuration with -c, or stop it'
  throw new ApogeeError('STORE_LOCKED', `a broker is running on ${store}, but ${reason}: ${advice}`)
}

/** Signs with credentials that the owner of the configuration or the store can read. */
async function resetWhileRunning(
  connection: Parameters<typeof connectionAdmin>[0],
  { accessKey: user, secretKey: password }: SigningCredentials,
): Promise<{ isCreated: boolean; problems: readonly Problem[] }> {
  await using admin = connectionAdmin(await withFetchedNameservers(connection))
  try {
    const { problems } = await admin.users.update(user, { password, isEnabled: true })
    return { isCreated: false, problems }
  } catch (error) {
    if ((error as { code?: unknown }).code !== AdminErrorCode.USER_NOT_FOUND) throw error
    const { problems } = await admin.users.create(user, { password, isSuper: true })
    return { isCreated: true, problems }
  }
}
