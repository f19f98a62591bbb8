// Provides the packages as users get them: as packed tarballs, and as a clone of this repository that npm installs by
// its git URL. Both are built and installed once for all test files and all versions of Node.
import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { buildPackages, type Packed, pack } from '../../scripts/build/build-packages.ts'
import { rootFolder } from '../harness/builds.ts'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import { nodeEnvironment, nodeVersions, toolsFolder } from './tools.ts'

interface Built {
  /** The name that users import. */
  readonly name: string
  readonly folder: string
  readonly packed: Packed
}

type PublishedName = 'apogee' | '@apogee/client'
export const sources = ['git URL', 'tarball'] as const
export type Source = (typeof sources)[number]

/** npm builds a git dependency itself. For this it installs all tools of the workspace. */
const INSTALL_LIMIT_MS = 600_000
const installs = new Map<string, Promise<string>>()
let built: Promise<readonly Built[]> | null = null
let projects: Promise<string> | null = null
let cloneFolder = ''

export function builtPackages(): Promise<readonly Built[]> {
  built ??= build()
  return built
}

async function build(): Promise<readonly Built[]> {
  const target = temporaryFolder('package')
  const packages = await buildPackages(rootFolder, target)
  return packages.map(({ name, folder }) => ({ name, folder, packed: pack(folder, target) }))
}

export async function builtPackage(name: PublishedName): Promise<Built> {
  const found = (await builtPackages()).find((one) => one.name === name)
  if (found === undefined) throw new Error(`${name} is not published`)
  return found
}

/**
 * Returns the folder of a project that has installed `apogee` from this source. A folder above it has the test runners
 * and compilers.
 */
export async function project(source: Source): Promise<string> {
  if (source === 'git URL') return installs.get('git') ?? projectWith('git', [await gitUrl()])
  const packages = [await builtPackage('apogee'), await builtPackage('@apogee/client')]
  return projectWith(
    'tarball',
    packages.map(({ packed }) => packed.file),
  )
}

/** Returns the commit from which the package of `project(source)` was built, as git itself reports it. */
export async function builtCommit(source: Source): Promise<string> {
  await project(source)
  const args = ['-C', source === 'git URL' ? cloneFolder : rootFolder, 'rev-parse', 'HEAD']
  return (await mustRun({ command: 'git', args, timeoutMs: INSTALL_LIMIT_MS })).slice(0, 8)
}

/** Returns the folder of a project that has installed only `specs`. */
export function projectWith(name: string, specs: readonly string[]): Promise<string> {
  const found = installs.get(name) ?? install(name, specs)
  installs.set(name, found)
  return found
}

async function install(name: string, specs: readonly string[]): Promise<string> {
  projects ??= projectsFolder()
  const folder = join(await projects, name)
  mkdirSync(folder)
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ name: 'project', private: true }))
  // Since npm 12, git URLs are installed only with this setting.
  const env = { ...(await nodeEnvironment(nodeVersions[0])), npm_config_allow_git: 'root' }
  const args = ['install', '--no-audit', '--no-fund', ...specs]
  await mustRun({ command: 'npm', args, cwd: folder, env, timeoutMs: INSTALL_LIMIT_MS })
  cpSync(join(import.meta.dirname, 'project'), folder, { recursive: true })
  return folder
}

async function projectsFolder(): Promise<string> {
  const folder = temporaryFolder('projects')
  symlinkSync(join(await toolsFolder(), 'node_modules'), join(folder, 'node_modules'))
  return folder
}

/** Returns the git URL of a clone without node_modules. It contains the changes that are not committed yet. */
async function gitUrl(): Promise<string> {
  const clone = join(temporaryFolder('clone'), 'apogee')
  cloneFolder = clone
  const git = (folder: string, ...args: string[]): Promise<string> =>
    mustRun({ command: 'git', args: ['-C', folder, ...args], timeoutMs: INSTALL_LIMIT_MS })
  await git(rootFolder, 'clone', '--quiet', '--depth=1', `file://${rootFolder}`, clone)
  const changes = await git(rootFolder, 'diff', '--binary', 'HEAD')
  if (changes !== '') {
    const patch = join(clone, '..', 'changes.patch')
    writeFileSync(patch, changes)
    await git(clone, 'apply', '--index', patch)
    const author = ['-c', 'user.name=Apogee', '-c', 'user.email=apogee@example.invalid']
    await git(clone, ...author, 'commit', '--quiet', '--message', 'changes')
  }
  if (existsSync(join(clone, 'node_modules'))) throw new Error(`${clone} has node_modules`)
  return `git+file://${clone}`
}
