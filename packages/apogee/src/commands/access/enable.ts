import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { shellWord } from '@apogee/base'
import { usageError } from '../../cli/cli-error.ts'
import { readNameservers } from '../../cli/context/connection.ts'
import { DEFAULT_NAMESERVER } from '../../cli/context/connection-options.ts'
import type { CliIo } from '../../cli/io.ts'
import type { OutputFlags } from '../../cli/output/output-options.ts'
import { writeOutput } from '../../cli/output/write-output.ts'
import { readConfFile } from '../../config/conf-file.ts'
import { roleOfFile } from '../../config/file-role.ts'
import { keepContext, nameserversOfPlace } from '../../secure/keep-context.ts'
import { type Secured, secureFiles, secureStore } from '../../secure/secure-files.ts'
import { readNodes, serverConfs } from '../cluster/node-folders.ts'
import { otherSiteOfStore, REMAINDERS } from '../site-effects.ts'

export interface EnableFlags extends OutputFlags {
  readonly store?: string
  readonly dir?: string
  readonly config: readonly string[]
  readonly secrets?: string
  readonly countOnly?: boolean
  readonly namesrvAddr?: string
  /** False with --no-context. */
  readonly context: boolean
}

/** A store, a cluster's folder or some configuration files. */
interface Target {
  secure(): Promise<Secured>
  /** Null when the files do not tell. */
  readonly nameservers: string | null
  /** The NameServers of another site, which the change does not reach. */
  readonly otherSite?: string | undefined
  /** Returns the steps by which the change takes effect. */
  steps(secured: Secured): string[]
}

/** Runs `apogee access enable`. */
export async function enableAccess(io: CliIo, flags: EnableFlags): Promise<number> {
  const target = targetOf(flags)
  const named = flags.namesrvAddr ?? target.nameservers
  const given = named === null ? null : readNameservers(named)
  const secured = await target.secure()
  const { admin, isCountOnly, place, written } = secured
  const nameservers = (): readonly string[] =>
    given ?? nameserversOfPlace(io.environment, place) ?? [DEFAULT_NAMESERVER]
  const context = flags.context ? keepContext(io.environment, secured, nameservers()) : null
  const mode = isCountOnly ? 'on in dry-run mode (denials are only counted)' : 'on'
  const lines =
    written.length === 0
      ? [`Access control is already ${mode}.`]
      : [
          `From the next start, access control is ${mode}. Written:`,
          ...written.map((path) => `  ${path}`),
        ]
  if (context !== null) {
    const where = nameservers().join(';')
    lines.push(`The CLI signs as ${admin.accessKey} at ${where} (context ${context}).`)
  }
  const steps = [...(written.length === 0 ? [] : target.steps(secured)), ...laterSteps(isCountOnly)]
  return await writeOutput(
    io,
    {
      kind: 'done',
      message: lines.join('\n'),
      value: { user: admin.accessKey, context, isCountOnly, written },
      notes: ['', 'Next:', ...steps.map((step) => `- ${step}`)],
      warnings: [
        ...overrides(io, context),
        ...(target.otherSite && written.length > 0
          ? [REMAINDERS['access enable'](target.otherSite)]
          : []),
      ],
    },
    flags,
  )
}

function laterSteps(isCountOnly: boolean): string[] {
  const grant = 'Give each application a user: `apogee access grant shop --sends-to orders`'
  if (!isCountOnly) return [grant]
  return [grant, 'When `apogee access status` shows no more denials: `apogee access enforce`']
}

function overrides({ environment }: CliIo, context: string | null): string[] {
  if (context === null) return []
  return ['APOGEE_CONTEXT', 'APOGEE_ACCESS_KEY']
    .filter((name) => environment[name] && environment[name] !== context)
    .map((name) => `${name} is set and takes precedence over context ${context}`)
}

function targetOf(flags: EnableFlags): Target {
  const { config, dir, secrets, store } = flags
  if ([config[0], dir, store].filter((one) => one !== undefined).length > 1) {
    throw usageError('use only one of --store, --dir and -c')
  }
  if (config.length > 0) return filesTarget(config, flags)
  if (secrets !== undefined) throw usageError('--secrets needs -c')
  if (dir !== undefined) return clusterTarget(dir, flags)
  if (store !== undefined || readNodes(resolve('cluster')).length === 0) {
    return storeTarget(store ?? 'store', flags)
  }
  if (!existsSync('store')) return clusterTarget('cluster', flags)
  throw usageError(
    'this directory has both a store and a cluster',
    'choose one with --store store or --dir cluster',
  )
}

function storeTarget(store: string, flags: EnableFlags): Target {
  const option = resolve(store) === resolve('store') ? '' : ` --store ${shellWord(store)}`
  const hadUsers = existsSync(join(store, 'config', 'users.json'))
  return {
    secure: () => secureStore(store, flags),
    nameservers: null,
    otherSite: otherSiteOfStore(store),
    steps: ({ isNew }) => [
      `Start the broker, or restart it if it is running: \`apogee start${option}\``,
      ...(isNew && hadUsers
        ? [
            `The store already has users. If admin is one of them: \`apogee access reset-password${option}\``,
          ]
        : []),
    ],
  }
}

function clusterTarget(dir: string, flags: EnableFlags): Target {
  const nodes = readNodes(resolve(dir))
  if (nodes.length === 0) {
    const hint = '`apogee cluster start --mode raft --secure` creates one with access control'
    throw usageError(`there is no cluster in ${resolve(dir)}`, hint)
  }
  const option = resolve(dir) === resolve('cluster') ? '' : ` --dir ${shellWord(dir)}`
  const files = serverConfs(nodes)
  const addresses = nodes.filter(({ kind }) => kind === 'namesrv').map(({ address }) => address)
  return {
    secure: () => secureFiles(files, join(dir, 'secrets'), flags),
    nameservers: addresses.join(';') || null,
    steps: () => [
      `Restart the nodes: \`apogee cluster stop${option}\`, then \`apogee cluster start${option}\``,
    ],
  }
}

function filesTarget(files: readonly string[], flags: EnableFlags): Target {
  const roles = files.map(roleOfFile)
  if (roles.includes('proxy')) {
    const hint =
      'pass only broker and NameServer files; the command then prints the steps for a proxy'
    throw usageError(`${files[roles.indexOf('proxy')]} is a proxy configuration`, hint)
  }
  const folder = flags.secrets ?? join(dirname(files[0]!), 'secrets')
  const valueIn = (path: string | undefined, name: string): string | undefined =>
    path &&
    readConfFile(path)
      .find(({ key }) => key === name)
      ?.value.trim()
  const listed = files.map((path) => valueIn(path, 'namesrvAddr')).find(Boolean)
  const otherSite = files
    .filter((_, at) => roles[at] === 'broker')
    .map(
      (path) =>
        otherSiteOfStore(valueIn(path, 'storePathRootDir') || join(homedir(), 'store')) ??
        valueIn(path, 'standbyOf'),
    )
    .find(Boolean)
  const port = valueIn(files[roles.indexOf('namesrv')], 'listenPort')
  return {
    secure: () => secureFiles(files, folder, flags),
    nameservers: listed ?? (port && port !== '0' ? `127.0.0.1:${port}` : null),
    otherSite,
    steps: (secured) => filesSteps(secured, roles.includes('namesrv')),
  }
}

function filesSteps({ isCountOnly, place }: Secured, hasNamesrv: boolean): string[] {
  const again = `\`apogee access enable -c FILE --secrets ${shellWord(place)}${isCountOnly ? ' --count-only' : ''}\``
  const secret = join(place, 'cluster.secret')
  const elsewhere = existsSync(secret)
    ? [
        `For servers on other machines, copy ${place} there, preserving file permissions, and run ${again}`,
        `A standalone proxy needs a copy too, and APOGEE_CLUSTER_SECRET_FILE=${shellWord(secret)}`,
      ]
    : ['Every other server needs the same innerClientAuthenticationCredentials.']
  return [
    ...(hasNamesrv ? [] : [`A standalone NameServer also needs a configuration file: ${again}`]),
    ...elsewhere,
    isCountOnly
      ? 'Restart the servers one at a time. Clients are not affected.'
      : 'Restart the brokers, then the NameServers. Clients without credentials are then rejected.',
  ]
}
