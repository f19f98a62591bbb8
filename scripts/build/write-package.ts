// Builds one published package from the sources.
import { chmodSync, cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { gitCommit } from 'apogee/git-commit'
import { bundle } from './bundle.ts'
import { consoleFiles } from './console-files.ts'
import { writeDeclarations } from './declarations.ts'
import { IMPORT_TYPES, importEntry, requireEntry, requireTypes } from './entries.ts'
import { manifestOf } from './manifest.ts'
import type { PublishedPackage } from './published.ts'
import { unlinkUnshipped } from './unshipped-links.ts'
import { readWorkspaceManifest, workspaceExports } from './workspace-exports.ts'

const TEXTS = ['LICENSE', 'CHANGELOG.md']
const LOCAL_LINK = /\]\((?!https?:|#|mailto:)([^)#\s]+)/g

/** Writes the package into `target` and deletes what was there before. */
export async function writePackage(
  root: string,
  target: string,
  published: PublishedPackage,
): Promise<void> {
  rmSync(target, { recursive: true, force: true })
  const code = join(target, 'dist')
  const { version, bin = {}, dependencies = {} } = readWorkspaceManifest(root, published.source)
  // packages/apogee/src/own-package.ts reads the first value, and console-worker.ts the second.
  const hasConsole = 'console-worker' in published.programs
  const define = {
    APOGEE_BUILD: JSON.stringify({ version, commit: gitCommit(root) }),
    ...(hasConsole ? { APOGEE_CONSOLE_FILES: JSON.stringify(await consoleFiles(root)) } : {}),
  }
  const { names, externals } = await bundle(root, code, published, define)
  writeFileSync(join(code, 'mod.js'), requireEntry(published.name))
  writeFileSync(join(code, 'mod.mjs'), importEntry(names))
  const types = join(code, 'types')
  writeDeclarations(root, types, `${published.source}/src/mod.ts`, workspaceExports(root))
  writeFileSync(join(code, 'mod.d.ts'), requireTypes(`./types/${published.source}/mod.js`))
  writeFileSync(join(code, 'mod.d.mts'), IMPORT_TYPES)

  const source = join(root, 'packages', published.source)
  for (const path of published.copied) {
    cpSync(join(source, path), join(target, path), { recursive: true })
  }
  const bins = Object.fromEntries(
    // npm reports a leading ./ as a mistake.
    Object.entries(bin).map(([name, file]) => [name, posix.normalize(file)]),
  )
  for (const launcher of Object.values(bins)) {
    mkdirSync(dirname(join(target, launcher)), { recursive: true })
    cpSync(join(source, launcher), join(target, launcher))
    chmodSync(join(target, launcher), 0o755)
  }
  for (const name of TEXTS) cpSync(join(root, name), join(target, name))
  unlinkUnshipped(target, TEXTS)
  const readme = readFileSync(join(root, 'scripts', 'build', published.readme), 'utf8')
  writeFileSync(join(target, 'README.md'), readme)
  const copied = [...Object.values(bins), ...published.copied].map((path) => path.split('/')[0]!)
  const contents = [...new Set(['dist', ...copied])].sort().concat('CHANGELOG.md')
  const made = manifestOf({ published, version, bins, dependencies, externals, contents })
  writeFileSync(join(target, 'package.json'), `${JSON.stringify(made, null, 2)}\n`)
  checkLinks(target, readme)
}

/** Throws when the README links to a file that is not in the package. */
function checkLinks(target: string, page: string): void {
  for (const [, link] of page.matchAll(LOCAL_LINK)) {
    try {
      readFileSync(join(target, posix.normalize(link!)))
    } catch (error) {
      throw new Error(`README.md links to ${link}, which is not shipped`, { cause: error })
    }
  }
}
