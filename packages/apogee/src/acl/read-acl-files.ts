// Finds and parses the files of ACL 1.0. This module loads the YAML parser, so it is imported only when it is needed.

import { readdirSync, readFileSync, statSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import {
  convertPlainAcl,
  type PlainAcl,
  type PlainAclFile,
  type PlainAclFinding,
  type PlainAclOptions,
} from '@apogee/access'
import { decodeText } from '@apogee/base'
import type { BrokerConfigValues } from '@apogee/broker'
import { type Document, isMap, isNode, isScalar, LineCounter, parseDocument, visit } from 'yaml'
import { yamlReason } from '../cli/yaml-reasons.ts'
import { javaProperties } from '../config/java-properties.ts'

/** The main file, and the folder below which every YAML file counts. */
export interface AclPlaces {
  readonly file: string
  readonly folder: string
}

const FILE_BYTES_MAX = 16 * 1024 * 1024
/** Ends a circle of symbolic links. */
const DEPTH_MAX = 8

/** Returns the places of the files. `confPath` is the path of broker.conf. */
export function aclPlacesOf(
  { aclFile, rocketmqHome }: BrokerConfigValues,
  confPath: string | undefined,
  environment: NodeJS.ProcessEnv,
): AclPlaces {
  const properties = javaProperties(environment)
  const property = (name: string): string | undefined => properties.get(name)?.value
  const named = rocketmqHome || property('rocketmq.home.dir') || environment['ROCKETMQ_HOME']
  const home = resolve(named || homeAbove(confPath))
  // The Java property is below the home even when it begins with a slash.
  const usual = join(home, property('rocketmq.acl.plain.file') ?? 'conf/plain_acl.yml')
  return { file: aclFile === '' ? usual : resolve(home, aclFile), folder: join(home, 'conf/acl') }
}

/** Returns the folder that has the `conf` folder in which a file lies; else the working folder. */
function homeAbove(confPath: string | undefined): string {
  let folder = confPath === undefined ? '/' : dirname(resolve(confPath))
  for (; folder !== dirname(folder); folder = dirname(folder))
    if (basename(folder) === 'conf') return dirname(folder)
  return '.'
}

/** Lists the files that exist, in the order in which their accounts count. Throws when a folder cannot be read. */
export function listAclFiles({ file, folder }: AclPlaces): string[] {
  const isThere = statSync(file, { throwIfNoEntry: false }) !== undefined
  return [...new Set([...yamlFilesBelow(folder, 0), ...(isThere ? [file] : [])])]
}

/** Leaves out hidden names: editors keep their copies under such names, and Kubernetes the older versions of a volume. */
function yamlFilesBelow(path: string, depth: number): string[] {
  const stats = statSync(path, { throwIfNoEntry: false })
  if (stats?.isFile() === true) return /\.ya?ml$/.test(path) ? [path] : []
  if (stats?.isDirectory() !== true || depth > DEPTH_MAX) return []
  const names = readdirSync(path).filter((name) => !name.startsWith('.'))
  return names.sort().flatMap((name) => yamlFilesBelow(join(path, name), depth + 1))
}

/** Reads and converts all files at these places. */
export function readAclPlaces(places: AclPlaces, options: PlainAclOptions): PlainAcl {
  const { file, folder } = places
  let finding: PlainAclFinding
  try {
    const paths = listAclFiles(places)
    if (paths.length > 0) return readAclFiles(paths, options)
    finding = {
      kind: 'note',
      place: file,
      text: `the file does not exist, and there is no ACL file under ${folder}`,
    }
  } catch (error) {
    finding = { kind: 'error', place: folder, text: (error as Error).message }
  }
  return { users: new Map(), whiteLists: null, findings: [finding] }
}

/** Reads and converts files. A file that cannot be read or parsed is an error among the findings. */
export function readAclFiles(paths: readonly string[], options: PlainAclOptions): PlainAcl {
  const parsed = paths.map(parseFile)
  const acl = convertPlainAcl(
    parsed.filter((one) => 'content' in one),
    options,
  )
  return { ...acl, findings: [...parsed.filter((one) => 'kind' in one), ...acl.findings] }
}

function parseFile(path: string): PlainAclFile | PlainAclFinding {
  let text: string
  try {
    if (statSync(path).size > FILE_BYTES_MAX)
      throw new Error(`the file exceeds ${FILE_BYTES_MAX} bytes`)
    text = textOf(readFileSync(path)).replaceAll(/\r\n?/g, '\n')
  } catch (error) {
    return { kind: 'error', place: path, text: `cannot be read: ${(error as Error).message}` }
  }
  const lineCounter = new LineCounter()
  // With the failsafe schema every value is a text, so a key that looks like a number keeps its digits.
  const how = { schema: 'failsafe', merge: true, uniqueKeys: false, logLevel: 'error' } as const
  const document = parseDocument(text, { ...how, lineCounter, prettyErrors: false })
  const lineAt = (offset: number): number => Math.max(1, lineCounter.linePos(offset).line)
  const [error] = document.errors
  if (error !== undefined) {
    const place = `${path}:${lineAt(error.pos[0])}`
    return { kind: 'error', place, text: `this is not valid YAML: ${yamlReason(error.code)}` }
  }
  try {
    return { path, content: contentOf(document), lineOf: (at) => lineAt(offsetOf(document, at)) }
  } catch {
    const why = 'cannot resolve a YAML alias: quote values that start with *'
    return { kind: 'error', place: path, text: why }
  }
}

/** Comments may be in another encoding than UTF-8, as they often are in GBK. */
function textOf(bytes: Buffer): string {
  try {
    return decodeText(bytes)
  } catch (error) {
    const text = bytes.toString('latin1').replaceAll(/(^|\s)#[^\r\n]*/g, '$1')
    if (/[^\0-\x7f]/.test(text)) throw error
    return text
  }
}

function contentOf(document: Document): unknown {
  visit(document, {
    Scalar: (_, node) => {
      const isEmpty = typeof node.value === 'string' && /^(?:|~|null)$/i.test(node.value)
      if (node.type === 'PLAIN' && isEmpty) node.value = null
    },
  })
  return document.toJS({ maxAliasCount: 10_000 })
}

/** Returns the offset of the key or item at a path; for one that is missing, that of the nearest one above it. */
function offsetOf(document: Document, path: readonly (string | number)[]): number {
  if (path.length === 0) return 0
  const parent = document.getIn(path.slice(0, -1), true)
  const node = isMap(parent)
    ? parent.items.findLast(({ key }) => isScalar(key) && key.value === path.at(-1))?.key
    : document.getIn(path, true)
  return (isNode(node) ? node.range?.[0] : undefined) ?? offsetOf(document, path.slice(0, -1))
}
