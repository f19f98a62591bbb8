// Rules about imports between packages.
import { type Checkout, isTest, packageOf, resolveImport } from './checkout.ts'
import type { ImportFact } from './facts.ts'
import type { Finding } from './finding.ts'
import { isTestSupport, type Reach } from './reach.ts'

/** Each package with the packages that it may import. It may only import packages that are listed above it. */
const LAYERS: Readonly<Record<string, readonly string[]>> = {
  base: [],
  env: ['base'],
  raft: ['base'],
  protocol: ['base'],
  remoting: ['base', 'env', 'protocol'],
  access: ['base', 'env', 'protocol', 'remoting'],
  store: ['base', 'env', 'protocol'],
  ha: ['base', 'env', 'raft', 'protocol', 'store'],
  namesrv: ['base', 'env', 'protocol', 'remoting', 'access', 'store'],
  broker: ['base', 'env', 'protocol', 'remoting', 'access', 'store', 'ha'],
  client: ['base', 'env', 'protocol', 'remoting'],
  admin: ['base', 'env', 'protocol', 'remoting', 'access', 'client'],
  proxy: ['base', 'env', 'protocol', 'remoting', 'access'],
  console: ['base', 'env', 'protocol', 'access', 'admin'],
  apogee: [
    'base',
    'env',
    'protocol',
    'remoting',
    'access',
    'store',
    'ha',
    'namesrv',
    'broker',
    'client',
    'admin',
    'proxy',
    'console',
  ],
}

/** Packages that only the tests of a package may import. These tests run against real servers in the simulator. */
const TEST_LAYERS: Readonly<Record<string, readonly string[]>> = {
  broker: ['namesrv'],
  client: ['broker'],
  admin: ['broker'],
  proxy: ['broker'],
  console: ['broker'],
}

/** The client's fallback when the user passes no ports: this is the only file of the client that uses the real machine. */
export const CLIENT_DEFAULT_ENV = 'packages/client/src/default-env.ts'

/** Folders at the root with tools. They may import every package, and each other. */
const TOOL_FOLDERS = new Set(['e2e', 'bench', 'scripts', 'sim'])

export function checkLayers(checkout: Checkout, reach: Reach): Finding[] {
  const findings: Finding[] = []
  for (const name of checkout.packages.keys()) {
    if (LAYERS[name] === undefined) {
      const message = `${name} is not in the layer table of scripts/tidy/layer-rules.ts`
      findings.push({ rule: 'layer', path: `packages/${name}/package.json`, line: 0, message })
    }
  }
  for (const [path, facts] of checkout.facts) {
    for (const fact of facts.imports) {
      const wrong = fact.specifier.startsWith('.')
        ? relativeProblem(path, fact)
        : fact.specifier.startsWith('@apogee/') && packageProblem(checkout, reach, path, fact)
      if (wrong) findings.push({ path, line: fact.line, ...wrong })
    }
  }
  return findings
}

type Problem = Pick<Finding, 'rule' | 'message'> | false

function relativeProblem(path: string, fact: ImportFact): Problem {
  const target = new URL(fact.specifier, `file:///${path}`).pathname.slice(1)
  if (packageOf(path) === packageOf(target)) {
    return !fact.specifier.endsWith('.ts') && !fact.specifier.endsWith('.json')
      ? { rule: 'package-edge', message: `${fact.specifier}: name the file with its .ts` }
      : false
  }
  const message = `${fact.specifier} leaves its package: import @apogee/<package> instead`
  return { rule: 'package-edge', message }
}

function packageProblem(checkout: Checkout, reach: Reach, path: string, fact: ImportFact): Problem {
  const { specifier } = fact
  const to = specifier.split('/')[1] ?? ''
  if (resolveImport(checkout, path, specifier) === null) {
    return { rule: 'package-edge', message: `${specifier} is not an export that ${to} declares` }
  }
  const from = packageOf(path)
  if (from === null) return toolProblem(path)
  if (from === to) return { rule: 'package-edge', message: `${specifier} is its own package` }
  const isTestCode = isTest(path) || isTestSupport(reach, path)
  if (isTestCode && TEST_LAYERS[from]?.includes(to)) return false
  if (!(LAYERS[from] ?? []).includes(to)) {
    return { rule: 'layer', message: `${from} must not import ${to}` }
  }
  const simulated = /^@apogee\/env\/(?:memory|node|sim)$/.test(specifier)
  if (simulated && !isTestCode && from !== 'apogee' && path !== CLIENT_DEFAULT_ENV) {
    return { rule: 'layer', message: `${specifier} is for apogee and for tests: take the ports` }
  }
  if (!checkout.packages.get(from)?.dependencies.has(`@apogee/${to}`)) {
    return {
      rule: 'dependency',
      message: `packages/${from}/package.json does not name @apogee/${to}`,
    }
  }
  return false
}

function toolProblem(path: string): Problem {
  const folder = path.split('/')[0] ?? ''
  if (TOOL_FOLDERS.has(folder)) return false
  return { rule: 'layer', message: `${folder} is neither a package nor a tool folder` }
}

/**
 * Finds files that import each other in a circle. Type imports count too: whoever wants to understand one file of a circle
 * has to read all of them.
 */
export function checkCycles(checkout: Checkout): Finding[] {
  const circles = circlesIn(checkout.facts.keys(), (path) => importedFiles(checkout, path))
  return circles.map((circle) => {
    const path = circle[0]!
    return { rule: 'import-cycle', path, line: 0, message: [...circle, path].join(' → ') }
  })
}

/** Returns circles of a graph, each once. Finds at least one if there are any. */
function circlesIn(
  nodes: Iterable<string>,
  targetsOf: (node: string) => Iterable<string>,
): string[][] {
  const circles: string[][] = []
  const done = new Set<string>()
  const onPath: string[] = []
  const visit = (node: string): void => {
    const at = onPath.indexOf(node)
    if (at >= 0) {
      circles.push(onPath.slice(at))
      return
    }
    if (done.has(node)) return
    onPath.push(node)
    for (const target of targetsOf(node)) visit(target)
    onPath.pop()
    done.add(node)
  }
  for (const node of nodes) visit(node)
  return circles
}

/** Type imports count only within a package. Between packages, `checkLayers` refuses those that could close a circle. */
function importedFiles(checkout: Checkout, path: string): Set<string> {
  const targets = new Set<string>()
  for (const { specifier, typeOnly } of checkout.facts.get(path)?.imports ?? []) {
    if (typeOnly && !specifier.startsWith('.')) continue
    const target = resolveImport(checkout, path, specifier)
    if (target !== null) targets.add(target)
  }
  return targets
}

/**
 * Finds folders of a package that import each other, directly or in a longer circle, type imports too: none of them could
 * be understood or moved alone. The files beside the folders and tests may import every folder.
 */
export function checkFolderCycles(checkout: Checkout, reach: Reach): Finding[] {
  const imports = folderImports(checkout, reach)
  const targetsOf = (folder: string): Iterable<string> => imports.get(folder)?.keys() ?? []
  return circlesIn(imports.keys(), targetsOf).map((circle) => {
    const examples = circle.map((folder, i) => {
      const next = circle[(i + 1) % circle.length]!
      return imports.get(folder)!.get(next)!
    })
    const message = `these folders import each other: ${examples.join(', ')}`
    return { rule: 'folder-cycle', path: circle[0]!, line: 0, message }
  })
}

/** Returns for each folder below a package's src the other ones that it imports, each with one import as an example. */
function folderImports(checkout: Checkout, reach: Reach): Map<string, Map<string, string>> {
  const imports = new Map<string, Map<string, string>>()
  for (const path of checkout.facts.keys()) {
    const from = folderOf(path)
    if (from === null || isTest(path) || isTestSupport(reach, path)) continue
    const targets = imports.get(from) ?? new Map<string, string>()
    imports.set(from, targets)
    for (const target of importedFiles(checkout, path)) {
      const to = folderOf(target)
      if (to === null || to === from || packageOf(target) !== packageOf(path)) continue
      targets.set(to, `${inSources(path)} → ${inSources(target)}`)
    }
  }
  return imports
}

/** Returns the folder directly below `src` that a file of a package is in, or null for the files beside these folders. */
function folderOf(path: string): string | null {
  return /^packages\/[^/]+\/src\/[^/]+(?=\/)/.exec(path)?.[0] ?? null
}

function inSources(path: string): string {
  return path.replace(/^packages\/[^/]+\/src\//, '')
}

const TEST_SUPPORT = /(?:^|\/)(?:simulator|testing)\/|\.fixture\.ts$|\/test-[^/]*\.ts$/

/**
 * Finds source files that nothing imports or starts. Files that only tests reach are listed as advice, unless their name
 * marks them as test support.
 */
export function checkDeadFiles(checkout: Checkout, reach: Reach): Finding[] {
  const dead = [...checkout.facts.keys()].filter(
    (path) => !reach.any.has(path) && !path.endsWith('.d.ts'),
  )
  const unwired = [...reach.any].filter(
    (path) =>
      packageOf(path) !== null &&
      !isTest(path) &&
      isTestSupport(reach, path) &&
      !TEST_SUPPORT.test(path),
  )
  const message = 'nothing imports or starts this file'
  const wire = 'only tests reach this file: wire it, delete it, or move it to testing/'
  return [
    ...dead.map((path) => ({ rule: 'dead-file', path, line: 0, message })),
    ...unwired.map((path) => ({ rule: 'dead-file', path, line: 0, message: wire, note: true })),
  ]
}
