// Builds the programs that the interop suite needs, and keeps them below .cache/ at the root of the checkout. When a
// tool is missing, the suite fails. It never skips a client, because it would then claim more than it has checked.
import { createHash } from 'node:crypto'
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname, join, relative } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { refuseInReleaseRun } from '@apogee/base/testing'
import { QUICK_START } from './java.ts'
import { mustRun } from './processes.ts'

const e2eFolder: string = join(import.meta.dirname, '..')
export const rootFolder: string = join(e2eFolder, '..')
export const cacheFolder: string = join(rootFolder, '.cache')
/** The program that the suites run. APOGEE_BIN selects another copy than the checkout, for example an installed one. */
export const apogeeBin: string =
  process.env['APOGEE_BIN'] ?? join(rootFolder, 'packages/apogee/bin/apogee.js')

export const rocketmqVersions = { current: '5.5.0', last4: '4.9.8' } as const
export type ClientVersion = (typeof rocketmqVersions)[keyof typeof rocketmqVersions]

const BUILD_TIMEOUT_MS = 600_000
const LOCK_POLL_MS = 50

/** Files of the given folders by name and content, so that an edit rebuilds. */
function fingerprint(paths: readonly string[]): string {
  const hash = createHash('sha256')
  for (const path of paths) {
    const entries = path.includes('.') ? [path] : listFiles(path)
    for (const file of entries.toSorted()) {
      hash.update(relative(e2eFolder, file)).update(readFileSync(file))
    }
  }
  return hash.digest('hex')
}

function listFiles(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name))
}

/** Builds under way, by folder: tests that run side by side want the same programs at the same moment. */
const underWay = new Map<string, Promise<string>>()

/** Runs `build` into `folder` unless a stamp says that these very inputs were built there already. */
export async function cached(
  folder: string,
  inputs: readonly string[],
  build: (folder: string) => Promise<void>,
): Promise<string> {
  const building = underWay.get(folder) ?? buildOnce(folder, inputs, build)
  underWay.set(folder, building)
  try {
    return await building
  } finally {
    underWay.delete(folder)
  }
}

async function buildOnce(
  folder: string,
  inputs: readonly string[],
  build: (folder: string) => Promise<void>,
): Promise<string> {
  const stamp = `${folder}.stamp`
  const wanted = fingerprint(inputs)
  const isBuilt = (): boolean => existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted
  if (isBuilt()) return folder
  mkdirSync(dirname(folder), { recursive: true })
  const unlock = await lock(`${folder}.lock`)
  try {
    if (isBuilt()) return folder
    rmSync(folder, { recursive: true, force: true })
    mkdirSync(folder)
    await build(folder)
    writeFileSync(stamp, wanted)
    return folder
  } finally {
    unlock()
  }
}

/**
 * Waits until no other process holds the lock file, and takes it. Test files are processes of their own, which want the
 * same programs at the same moment. Returns a function that gives the lock back.
 */
export async function lock(path: string): Promise<() => void> {
  const deadline = Date.now() + BUILD_TIMEOUT_MS
  for (;;) {
    try {
      writeFileSync(path, String(process.pid), { flag: 'wx' })
      return () => rmSync(path)
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error
    }
    if (isAbandoned(path)) rmSync(path, { force: true })
    else if (Date.now() > deadline) throw new Error(`another process holds ${path}`)
    else await sleep(LOCK_POLL_MS)
  }
}

/** Whether the process that took a lock has ended without giving it back. */
function isAbandoned(path: string): boolean {
  try {
    const pid = Number(readFileSync(path, 'utf8'))
    // The file is empty for a moment, before the process that has made it writes its number.
    if (pid > 0) process.kill(pid, 0)
    return false
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'ESRCH'
  }
}

/** The jars of a Maven project's dependencies. */
export async function copyJars(pom: string, folder: string): Promise<void> {
  const args = ['-q', '-B', '-f', pom, 'dependency:copy-dependencies']
  args.push(`-DoutputDirectory=${folder}`, '-DincludeScope=runtime')
  await mustRun({ command: 'mvn', args, timeoutMs: BUILD_TIMEOUT_MS })
}

export async function compileJava(
  jars: string,
  sources: readonly string[],
  folder: string,
): Promise<void> {
  const args = ['-nowarn', '-proc:none', '-source', '11', '-target', '11', '-Xlint:-options']
  args.push('-J-XX:TieredStopAtLevel=1', '-J-XX:+UseSerialGC')
  args.push('-cp', join(jars, '*'), '-d', folder, ...sources)
  await mustRun({ command: 'javac', args, timeoutMs: BUILD_TIMEOUT_MS })
}

export async function buildGo(sources: string, folder: string): Promise<void> {
  const args = ['build', '-o', join(folder, 'client'), '.']
  await mustRun({ command: 'go', args, cwd: sources, timeoutMs: BUILD_TIMEOUT_MS })
}

/** Installs a package with npm outside of the workspace. */
async function installPackage(sources: string, folder: string): Promise<void> {
  cpSync(sources, folder, { recursive: true })
  const args = ['ci', '--no-audit', '--no-fund', '--ignore-scripts']
  await mustRun({ command: 'npm', args, cwd: folder, timeoutMs: BUILD_TIMEOUT_MS })
}

/** The jars of one RocketMQ version: all of 5.5.0 (servers, tools, examples, client), the client alone of 4.9.8. */
export async function rocketmqJars(version: ClientVersion): Promise<string> {
  if (version !== rocketmqVersions.current) refuseInReleaseRun(`the Java client ${version}`)
  const pom = join(
    e2eFolder,
    'java',
    version === rocketmqVersions.current ? '' : 'client-4.9',
    'pom.xml',
  )
  const folder = join(cacheFolder, 'peers', version)
  return await cached(folder, [pom], async (target) => await copyJars(pom, target))
}

/** The jars of a 4.9 server. */
export async function server4Jars(role: 'broker' | 'namesrv'): Promise<string> {
  const pom = join(e2eFolder, 'java', `${role}-4.9`, 'pom.xml')
  const folder = join(cacheFolder, 'peers', `${role}-4.9`)
  return await cached(folder, [pom], async (target) => await copyJars(pom, target))
}

/** Compiled programs of e2e/java/src/<program> against one version: the class path to run them with. */
export async function javaProgram(
  program: 'client' | 'admin',
  version: ClientVersion,
): Promise<string> {
  const jars = await rocketmqJars(version)
  const sources = join(e2eFolder, 'java', 'src', program)
  const classes = join(cacheFolder, 'interop', 'classes', `${program}-${version}`)
  await cached(classes, [sources, join(e2eFolder, 'java', 'pom.xml')], async (folder) => {
    await compileJava(jars, listFiles(sources), folder)
  })
  // A class data sharing archive applies only if the class path begins with its jars.
  return `${join(jars, '*')}:${classes}`
}

/** The Go client program: the path of its binary. */
export async function goProgram(): Promise<string> {
  const sources = join(e2eFolder, 'go')
  const folder = await cached(join(cacheFolder, 'interop', 'go'), [sources], async (target) => {
    await buildGo(sources, target)
  })
  return join(folder, 'client')
}

/** The conformance test for HTTP/2 servers, in the version that its go.mod names: the path of its binary. */
export async function h2specProgram(): Promise<string> {
  const sources = join(e2eFolder, 'transport', 'h2spec')
  const folder = await cached(join(cacheFolder, 'h2spec'), [sources], async (target) => {
    const args = ['build', '-o', target, 'github.com/summerwind/h2spec/cmd/h2spec']
    await mustRun({ command: 'go', args, cwd: sources, timeoutMs: BUILD_TIMEOUT_MS })
  })
  return join(folder, 'h2spec')
}

/** Each set of conda-forge packages has its own folder in the cache, so that a suite installs only the set that it uses. */
const CONDA_LISTS = {
  conda: 'packages.txt',
  'conda-s3': 's3.txt',
  'jdk-8': 'jdk-8.txt',
  'jdk-25': 'jdk-25.txt',
} as const

/** A program of the conda-forge packages listed in e2e/conda, installed with micromamba: the path of its binary. */
export async function condaProgram(
  name: string,
  set: keyof typeof CONDA_LISTS = 'conda',
): Promise<string> {
  const packages = join(e2eFolder, 'conda', CONDA_LISTS[set])
  const folder = await cached(join(cacheFolder, set), [packages], async (target) => {
    // micromamba refuses a folder that exists and is no environment.
    rmSync(target, { recursive: true })
    const args = ['create', '-q', '-y', '-p', target, '-c', 'conda-forge', '-f', packages]
    await mustRun({ command: 'micromamba', args, timeoutMs: BUILD_TIMEOUT_MS })
  })
  return join(folder, 'bin', name)
}

/** The ali-ons client program, installed with npm outside of the workspace: the path of its script. */
export async function aliOnsProgram(): Promise<string> {
  const sources = join(e2eFolder, 'ali-ons')
  const folder = join(cacheFolder, 'interop', 'ali-ons')
  await cached(folder, [sources], async (target) => await installPackage(sources, target))
  return join(folder, 'client.cjs')
}

/** A command with its first arguments. */
export type Command = readonly [string, ...string[]]

/** How to start the client programs of e2e/grpc, which use the gRPC clients of RocketMQ 5. */
export const grpcPrograms = {
  nodejs: async (): Promise<Command> => {
    const sources = join(e2eFolder, 'grpc', 'nodejs')
    const folder = join(cacheFolder, 'grpc', 'nodejs')
    await cached(folder, [sources], async (target) => await installPackage(sources, target))
    return [process.execPath, join(folder, 'client.cjs')]
  },

  java: async (): Promise<Command> => {
    const pom = join(e2eFolder, 'grpc', 'java', 'pom.xml')
    const jars = join(cacheFolder, 'grpc', 'java-jars')
    await cached(jars, [pom], async (target) => await copyJars(pom, target))
    const shared = ['Bodies', 'Deliveries', 'Json', 'Options'].map((name) => {
      return join(e2eFolder, 'java', 'src', 'client', `${name}.java`)
    })
    const sources = [...listFiles(join(e2eFolder, 'grpc', 'java', 'src')), ...shared]
    const classes = join(cacheFolder, 'grpc', 'java-classes')
    await cached(classes, [pom, ...sources], async (target) => {
      await compileJava(jars, sources, target)
    })
    return [
      'java',
      '-Xmx256m',
      '-XX:TieredStopAtLevel=1',
      ...QUICK_START,
      '-cp',
      `${classes}:${jars}/*`,
      'client.Grpc',
    ]
  },

  go: async (): Promise<Command> => {
    const sources = join(e2eFolder, 'grpc', 'go')
    const folder = join(cacheFolder, 'grpc', 'go')
    await cached(folder, [sources], async (target) => await buildGo(sources, target))
    return [join(folder, 'client')]
  },

  python: async (): Promise<Command> => {
    const sources = join(e2eFolder, 'grpc', 'python')
    const requirements = join(sources, 'requirements.txt')
    const folder = join(cacheFolder, 'grpc', 'python')
    await cached(folder, [requirements], async (target) => {
      await mustRun({
        command: 'python3',
        args: ['-m', 'venv', target],
        timeoutMs: BUILD_TIMEOUT_MS,
      })
      const args = [
        'install',
        '-q',
        '--disable-pip-version-check',
        '--no-compile',
        '--no-deps',
        '-r',
        requirements,
      ]
      await mustRun({ command: join(target, 'bin', 'pip'), args, timeoutMs: BUILD_TIMEOUT_MS })
    })
    return [join(folder, 'bin', 'python'), join(sources, 'client.py')]
  },
} as const
