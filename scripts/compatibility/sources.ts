// Finds the source files that serve, send or test a request code, by searching for its name.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** Path from the root → text of the file. */
export type Sources = ReadonlyMap<string, string>

/** Reads the TypeScript files of the packages and of e2e. */
export function readSources(root: string): Sources {
  const sources = new Map<string, string>()
  for (const folder of ['packages', 'e2e']) {
    const paths = readdirSync(join(root, folder), { recursive: true, encoding: 'utf8' })
    for (const path of paths.sort()) {
      if (!path.endsWith('.ts') || path.includes('node_modules')) continue
      const name = `${folder}/${path}`
      sources.set(name, readFileSync(join(root, name), 'utf8'))
    }
  }
  return sources
}

function isTestSource(path: string): boolean {
  return path.endsWith('.test.ts') || (path.startsWith('e2e/') && !path.startsWith('e2e/harness/'))
}

function isTestSupport(path: string): boolean {
  return /\/(?:testing|testdata)\//.test(path) || path.endsWith('.fixture.ts')
}

function production(sources: Sources, server: string): [string, string][] {
  return [...sources].filter(
    ([path]) =>
      path.startsWith(`packages/${server}/src/`) && !isTestSource(path) && !isTestSupport(path),
  )
}

/** The broker's handlers are in the folders of their features. Their files export a function such as `sendHandlers`. */
const HANDLER_EXPORT = /^export function \w+Handlers?\(/m

function isHandlerFile(path: string, text: string): boolean {
  return path.includes('/handlers/') || HANDLER_EXPORT.test(text)
}

/** Returns the handler files of a server that declare a code. When none declares it, returns those that mention it. */
export function servingFiles(sources: Sources, server: string, name: string): string[] {
  // The handlers for users and rules are in the package `access`, which both servers use.
  const handlers = [server, 'access']
    .flatMap((one) => production(sources, one))
    .filter(([path, text]) => isHandlerFile(path, text))
  const matching = (pattern: RegExp): string[] =>
    handlers.filter(([, text]) => pattern.test(text)).map(([path]) => path)
  const declaring = matching(new RegExp(`\\bcode: RequestCode\\.${name}\\b`))
  return declaring.length > 0 ? declaring : matching(new RegExp(`\\bRequestCode\\.${name}\\b`))
}

/** Returns the files of a server that send a code to clients or to other servers. */
export function sendingFiles(sources: Sources, server: string, name: string): string[] {
  const code = `RequestCode\\.${name}\\b`
  const sends = new RegExp(
    `(?:(?:oneway|request|invoke|ask|askIfKnown)\\(\\s*(?:address, )?|\\bconst code = )${code}`,
  )
  // In a handler file, such an object describes a handler. Elsewhere it is a request.
  const names = new RegExp(`\\bcode: ${code}`)
  return production(sources, server)
    .filter(([path, text]) => sends.test(text) || (!isHandlerFile(path, text) && names.test(text)))
    .map(([path]) => path)
}

/**
 * Returns the tests that name a code, out of those of the server and of whole processes. Other packages use codes only as
 * examples.
 */
export function testingFiles(sources: Sources, server: string, name: string): string[] {
  const mention = new RegExp(`\\b${name}\\b`)
  const place = new RegExp(`^(?:packages/(?:${server}|apogee)|e2e)/`)
  return [...sources]
    .filter(([path, text]) => place.test(path) && isTestSource(path) && mention.test(text))
    .map(([path]) => path)
}

/**
 * Returns, for each code, the programs whose recorded frames the protocol tests read. Their names are those of the
 * folders in packages/protocol/testdata/golden.
 */
export function recordedFrom(root: string): Map<number, string[]> {
  const folder = join(root, 'packages/protocol/testdata/golden')
  const recorded = new Map<number, string[]>()
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (!entry.isDirectory()) continue
    const codes = readdirSync(join(folder, entry.name)).map((file) => Number.parseInt(file, 10))
    for (const code of new Set(codes)) {
      if (!Number.isNaN(code)) recorded.set(code, [...(recorded.get(code) ?? []), entry.name])
    }
  }
  for (const programs of recorded.values()) programs.sort()
  return recorded
}
