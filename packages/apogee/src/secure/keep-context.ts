import type { SigningCredentials } from '@apogee/remoting'
import {
  type Context,
  type ContextTls,
  contextFilePath,
  loadContexts,
  saveContexts,
} from '../cli/context/context-file.ts'
import type { CliIo } from '../cli/io.ts'
import type { Secured } from './secure-files.ts'

const LOOPBACK = /^(?:127\.|localhost:|\[::1\]:)/

/**
 * Makes the command line use the administrator of a store or cluster, and returns the name of the context. Each place has
 * a context of its own, and no other is overwritten. The context keeps its keys unless the secrets are new, because the
 * password may have been changed since. Throws CONTEXT_FILE.
 */
export function keepContext(
  environment: CliIo['environment'],
  { admin, isNew, place }: Pick<Secured, 'admin' | 'isNew' | 'place'>,
  nameservers: readonly string[],
): string {
  const path = contextFilePath(environment)
  const before = loadContexts(path)
  const description = descriptionOf(place)
  const own = Object.entries(before.contexts).find(([, one]) => one.description === description)
  const stem = nameservers.every((address) => LOOPBACK.test(address)) ? 'local' : 'cluster'
  const name = own?.[0] ?? freeName(stem, before.contexts)
  const keys = isNew || own?.[1].secretKey === undefined ? keysOf(admin) : {}
  const context = { ...own?.[1], nameservers, description, ...keys }
  const after = { current: name, contexts: { ...before.contexts, [name]: context } }
  if (JSON.stringify(after) !== JSON.stringify(before)) saveContexts(path, after)
  return name
}

/** Sets the TLS of the context that `keepContext` has made for a place, if there is one. Throws CONTEXT_FILE. */
export function keepContextTls(
  environment: CliIo['environment'],
  place: string,
  tls: ContextTls,
  replaces: boolean,
): void {
  const path = contextFilePath(environment)
  const { contexts, current } = loadContexts(path)
  const own = Object.entries(contexts).find(([, one]) => one.description === descriptionOf(place))
  if (own === undefined) return
  const [name, context] = own
  if (context.tls !== undefined && !replaces) return
  saveContexts(path, { current, contexts: { ...contexts, [name]: { ...context, tls } } })
}

/** Returns the NameServers in the context that `keepContext` has made for a place; null when there is none. */
export function nameserversOfPlace(
  environment: CliIo['environment'],
  place: string,
): readonly string[] | null {
  const contexts = Object.values(loadContexts(contextFilePath(environment)).contexts)
  return (
    contexts.find(({ description }) => description === descriptionOf(place))?.nameservers ?? null
  )
}

/**
 * Writes a new password into the contexts that sign as this user at one of these NameServers, and returns their names.
 * Clusters that take turns on one port share an address, so `isMeant` has to tell their contexts apart.
 */
export function changeContextPassword(
  environment: CliIo['environment'],
  { accessKey, secretKey }: SigningCredentials,
  nameservers: readonly string[],
  isMeant: (context: Context) => boolean,
): string[] {
  const path = contextFilePath(environment)
  const { contexts, current } = loadContexts(path)
  const changed = Object.entries(contexts)
    .filter(([, context]) => context.accessKey === accessKey && isMeant(context))
    .filter(([, context]) => context.nameservers.some((address) => nameservers.includes(address)))
    .map(([name, context]) => [name, { ...context, secretKey }] as const)
  if (changed.length === 0) return []
  saveContexts(path, { current, contexts: { ...contexts, ...Object.fromEntries(changed) } })
  return changed.map(([name]) => name)
}

export function descriptionOf(place: string): string {
  return `administrator of ${place}`
}

function keysOf({ accessKey, secretKey }: SigningCredentials): Partial<Context> {
  return { accessKey, secretKey }
}

function freeName(stem: string, contexts: object): string {
  let name = stem
  for (let i = 2; Object.hasOwn(contexts, name); i++) name = `${stem}-${i}`
  return name
}
