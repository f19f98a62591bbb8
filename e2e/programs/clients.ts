// Builds the programs for each client version. Java sources are compiled once, and run with the jars of every version.
import { cpSync, readdirSync, readFileSync } from 'node:fs'
import { join, parse } from 'node:path'
import { TESTED_CLIENTS } from '@apogee/admin'
import { refuseInReleaseRun } from '@apogee/base/testing'
import { cached, cacheFolder, compileJava, rocketmqVersions } from '../harness/builds.ts'
import { javaArguments } from '../harness/java.ts'
import { mavenJars } from '../harness/maven.ts'
import { mustRun } from '../harness/processes.ts'

export interface Client {
  /** The folder that has its programs, except for those that use written requests. */
  readonly library: 'java' | 'go' | 'grpc' | 'python' | 'rust' | 'cpp' | 'csharp'
  readonly version: string
}

export interface Program {
  readonly name: string
  readonly file: string
}

const BUILD_TIMEOUT_MS = 600_000
const CACHE = join(cacheFolder, 'programs')
const RUN_CLASS = join(import.meta.dirname, 'runtime', 'Run.java')
const NO_LOG = join(import.meta.dirname, '..', 'combinations', 'no-log.xml')
const DECLARATION =
  /^(?: +public static void|func|def|pub async fn|export async function) (\w+)\((?:App app|app \*App|app: &?App)\)/gm
const MAVEN = {
  java: { artifact: 'rocketmq-client', compiledWith: rocketmqVersions.current },
  grpc: { artifact: 'rocketmq-client-java', compiledWith: '5.2.2' },
} as const

/** Whether the programs write the client's requests themselves, because the suite cannot install the client. */
export function isWritten(library: string): library is 'cpp' | 'csharp' {
  return library === 'cpp' || library === 'csharp'
}

export function isNewest({ library, version }: Client): boolean {
  return version === TESTED_CLIENTS[library].at(-1)
}

export function usesGrpc(library: string): boolean {
  return library === 'grpc' || library === 'rust'
}

function sourcesOf(library: string): string[] {
  if (isWritten(library))
    return ['guarantees', library].map((name) => join(import.meta.dirname, 'written', `${name}.ts`))
  const folder = join(import.meta.dirname, library)
  return readdirSync(folder).map((name) => join(folder, name))
}

/** A program is a public function whose only parameter is the App. */
export function programsOf(library: string): Program[] {
  return sourcesOf(library).flatMap((file) => {
    const declarations = [...readFileSync(file, 'utf8').matchAll(DECLARATION)]
    return declarations.map(([, name]) => ({ name: name!, file }))
  })
}

/** Returns the source files that determine what a program observes. */
export function inputsOf(library: string, program: Program): string[] {
  const shared = sourcesOf(library).filter((file) => /^(?:app|inbox)$/i.test(parse(file).name))
  return [program.file, ...shared, ...(library in MAVEN ? [RUN_CLASS] : [])]
}

/** Builds the programs if necessary, and returns the command that runs them. Clients write their files below `home`. */
export async function commandOf({ library, version }: Client, home: string): Promise<string[]> {
  if (!isNewest({ library, version })) refuseInReleaseRun(`the ${library} client ${version}`)
  if (library === 'go') return ['env', `HOME=${home}`, await goBinary(version)]
  if (library === 'rust') return ['env', `HOME=${home}`, await rustBinary()]
  if (library === 'python') {
    const python = join(await pythonPackage(version), 'bin', 'python')
    return ['env', `HOME=${home}`, python, '-B', join(import.meta.dirname, 'python', 'app.py')]
  }
  if (isWritten(library))
    return [process.execPath, join(import.meta.dirname, './written/main.ts'), library]
  const { artifact, compiledWith } = MAVEN[library]
  const sources = [RUN_CLASS, ...sourcesOf(library)]
  const classes = await cached(join(CACHE, `${library}-classes`), sources, async (folder) => {
    await compileJava(await jarsOf(artifact, compiledWith), sources, folder)
  })
  const classPath = `${classes}:${await jarsOf(artifact, version)}/*`
  const properties = {
    'file.encoding': 'UTF-8',
    'rmq.logback.configurationFile': NO_LOG,
    'rocketmq.client.logLevel': 'ERROR',
    'rocketmq.log.level': 'ERROR',
  }
  const options = { classPath, main: 'programs.Run', args: [], home, heap: '512m', properties }
  return ['java', ...javaArguments(options)]
}

function jarsOf(artifact: string, version: string): Promise<string> {
  return mavenJars(`org.apache.rocketmq:${artifact}:${version}`)
}

function pythonPackage(version: string): Promise<string> {
  return cached(join(CACHE, `python-${version}`), [], async (folder) => {
    await mustRun({ command: 'python3', args: ['-m', 'venv', folder], timeoutMs: BUILD_TIMEOUT_MS })
    const args = [
      'install',
      '-q',
      '--disable-pip-version-check',
      '--only-binary=:all:',
      `rocketmq==${version}`,
    ]
    await mustRun({ command: join(folder, 'bin', 'pip'), args, timeoutMs: BUILD_TIMEOUT_MS })
  })
}

/** Cargo has its own lock, and rebuilds only what has changed. */
async function rustBinary(): Promise<string> {
  const target = join(CACHE, 'rust')
  const args = ['build', '--quiet', '--locked', '--target-dir', target]
  await mustRun({
    command: 'cargo',
    args,
    cwd: join(import.meta.dirname, 'rust'),
    timeoutMs: BUILD_TIMEOUT_MS,
  })
  return join(target, 'debug', 'programs')
}

/** All versions use the dependencies of e2e/go, so that Go compiles those once. */
async function goBinary(version: string): Promise<string> {
  const module = ['go.mod', 'go.sum'].map((name) => join(import.meta.dirname, '..', 'go', name))
  const sources = [...module, ...sourcesOf('go')]
  const folder = await cached(join(CACHE, `go-${version}`), sources, async (cwd) => {
    for (const file of sources) cpSync(file, join(cwd, parse(file).base))
    const go = (...args: string[]): Promise<string> =>
      mustRun({ command: 'go', args, cwd, timeoutMs: BUILD_TIMEOUT_MS })
    await go('mod', 'edit', `-require=github.com/apache/rocketmq-client-go/v2@v${version}`)
    await go('build', '-mod=mod', '-buildvcs=false', `-tags=v${version}`, '-o', 'programs', '.')
  })
  return join(folder, 'programs')
}
