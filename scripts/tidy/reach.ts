// Determines which source files are reachable by imports. Production starts at the exports and programs of the packages;
// tests and scripts are starting points themselves.
import { type Checkout, isTest, packageOf, resolveImport } from './checkout.ts'

export interface Reach {
  /** Files that users run or import, directly or indirectly. */
  readonly production: ReadonlySet<string>
  /** Files reachable from production, tests, scripts or benchmarks. */
  readonly any: ReadonlySet<string>
}

export function reachOf(checkout: Checkout): Reach {
  const roots = [...checkout.facts.keys()]
  const commands = commandTexts(checkout)
  return {
    production: follow(
      checkout,
      roots.filter((path) => isProductionRoot(checkout, path)),
    ),
    any: follow(
      checkout,
      roots.filter((path) => isProductionRoot(checkout, path) || isTool(path, commands)),
    ),
  }
}

/** The prefix of a package's exports for tests of other packages. */
const TESTING = './testing'

/** Tells whether production does not reach a file. It is then test support, which may use what a test may use, or dead. */
export function isTestSupport(reach: Reach, path: string): boolean {
  return !reach.production.has(path)
}

function isProductionRoot(checkout: Checkout, path: string): boolean {
  const name = packageOf(path)
  if (name === null) return false
  const info = checkout.packages.get(name)
  if (info?.bins.includes(path)) return true
  for (const [key, target] of info?.exports ?? []) {
    if (!key.startsWith(TESTING) && target === path) return true
  }
  return false
}

/**
 * Tells whether a file is started instead of imported: a test, a program at the top of a tool folder, or a file that a
 * script or a page names.
 */
function isTool(path: string, commands: readonly string[]): boolean {
  if (isTest(path) || /^(?:scripts|bench|e2e|sim)\/[^/]+\.ts$/.test(path)) return true
  // scripts/logs.ts imports all files of this folder.
  if (path.startsWith('scripts/logs/advice/')) return true
  return packageOf(path) === null && commands.some((text) => text.includes(path))
}

function commandTexts(checkout: Checkout): string[] {
  const isCommand = (path: string): boolean => /package\.json$|\.md$|^\.ci\//.test(path)
  return [...checkout.texts].filter(([path]) => isCommand(path)).map(([, text]) => text)
}

function follow(checkout: Checkout, roots: readonly string[]): Set<string> {
  const seen = new Set(roots)
  const open = [...roots]
  for (let path = open.pop(); path !== undefined; path = open.pop()) {
    const facts = checkout.facts.get(path)
    if (facts === undefined) continue
    const named = [...facts.imports.map(({ specifier }) => specifier), ...facts.fileNames]
    for (const specifier of named) {
      const target = resolveImport(checkout, path, specifier)
      if (target === null || seen.has(target)) continue
      seen.add(target)
      open.push(target)
    }
  }
  return seen
}
