// The environment of a node. It carries the settings that follow from other nodes, so that they cannot become outdated.
import { existsSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { hasAccessFile } from '../../config/access-file.ts'
import { readConfFile } from '../../config/conf-file.ts'
import { secretVariables } from '../../config/secrets.ts'
import { environmentName } from '../../config/sources.ts'
import { ROTATION_VARIABLE } from '../../process/log-rotation.ts'
import { rotationOf } from './cluster-options.ts'
import { readJsonFile } from './json-file.ts'
import { confValues, LOOPBACK, type NodeFolder, proxyConfIn, readNodes } from './node-folders.ts'

/** The settings that the proxy must share with the brokers. */
const ACCESS_KEYS = [
  'authenticationEnabled',
  'authorizationEnabled',
  'accessControlDryRun',
  'innerClientAuthenticationCredentials',
]
const TRUSTED_PEERS_KEY = 'proxyProtocolAllowedPeers'

/** The environment of this process without the variables that would override the configuration of every node. */
export function nodeEnvironment(): NodeJS.ProcessEnv {
  return Object.fromEntries(
    Object.entries(process.env).filter(
      ([name]) => name !== 'NAMESRV_ADDR' && !name.startsWith('ROCKETMQ_'),
    ),
  )
}

/** Returns the environment in which a node starts. */
export function environmentOf(node: NodeFolder): NodeJS.ProcessEnv {
  const environment = nodeEnvironment()
  for (const [key, value] of derivedSettings(node)) environment[environmentName(key)] = value
  return { ...environment, [ROTATION_VARIABLE]: JSON.stringify(rotationOf(node)) }
}

function derivedSettings(node: NodeFolder): [key: string, value: string][] {
  if (node.kind === 'namesrv') return []
  const dir = dirname(node.folder)
  if (node.kind === 'proxy') return accessOfProxy(node, readNodes(dir))
  const hasProxy = existsSync(proxyConfIn(dir))
  return hasProxy && mayTrustLoopback(node) ? [[TRUSTED_PEERS_KEY, LOOPBACK]] : []
}

/** The proxy uses the access control of the first broker, except where its own file or the environment has a setting. */
function accessOfProxy(proxy: NodeFolder, nodes: readonly NodeFolder[]): [string, string][] {
  const broker = nodes.find(({ kind }) => kind === 'broker')
  if (broker === undefined) return []
  const own = [
    ...Object.keys(readJsonFile(proxy.conf)),
    ...secretVariables(process.env).map(({ key }) => key),
  ]
  return readConfFile(broker.conf)
    .filter(({ key }) => ACCESS_KEYS.includes(key) && !own.includes(key))
    .map(({ comment, key, value }) => [key, comment?.isSpaced === false ? comment.whole : value])
}

/**
 * Whether a broker may believe the client addresses that the proxy reports without a signature. Any local process could
 * report one too, which is harmless only if it may already do everything. With access control, the proxy signs instead.
 */
function mayTrustLoopback({ conf, folder, host }: NodeFolder): boolean {
  const values = confValues(conf)
  if (host !== LOOPBACK || values.has(TRUSTED_PEERS_KEY)) return false
  const isOn = (key: string): boolean => values.get(key)?.trim().toLowerCase() === 'true'
  if (isOn('authenticationEnabled') || isOn('aclEnable')) return false
  const store = values.get('storePathRootDir')
  if (store === undefined || hasAccessFile(resolve(folder, store))) return false
  return secretVariables(process.env).length === 0
}
