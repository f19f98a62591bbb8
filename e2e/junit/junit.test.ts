// Installs the JUnit library as the manual says, and uses it from Maven projects and from plain JVMs.
import { equal, match, ok } from 'node:assert/strict'
import { cpSync, globSync, mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { after, before, test } from 'node:test'
import { Section } from '../frameworks/page-project.ts'
import { condaProgram, rocketmqVersions, rootFolder } from '../harness/builds.ts'
import { installJunitLibrary } from '../harness/junit-library.ts'
import {
  type CommandResult,
  endAllProcesses,
  isFree,
  mustRun,
  RunningProcess,
  runCommand,
  temporaryFolder,
} from '../harness/processes.ts'
import { until } from '../harness/until.ts'

type Jdk = 'jdk-8' | 'jdk-25'

/** The first build downloads its dependencies. */
const BUILD_TIMEOUT_MS = 600_000
const START_TIMEOUT_MS = 120_000
const QUICK_JVM = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
const PARALLEL = ['enabled=true', 'mode.classes.default=concurrent', 'config.strategy=fixed']
  .concat('config.fixed.parallelism=2')
  .map((setting) => `-Djunit.jupiter.execution.parallel.${setting}`)

const home = temporaryFolder('junit-home')
const classes = temporaryFolder('junit-classes')
let jars: string[] = []

before(async () => {
  jars = await installJunitLibrary()
  const args = ['-cp', jars[0]!, '-d', classes, join(import.meta.dirname, 'Plain.java')]
  await mustRun({ command: 'javac', args, timeoutMs: BUILD_TIMEOUT_MS })
})
after(endAllProcesses)

function copyOf(path: string): string {
  const folder = temporaryFolder('junit-project')
  const filter = (file: string): boolean => !file.endsWith('/target')
  cpSync(join(rootFolder, path), folder, { recursive: true, filter })
  return folder
}

async function passes(cwd: string, jdk: Jdk, count: number, flags: string[] = []): Promise<void> {
  const jvm = `-Djvm=${await condaProgram('java', jdk)}`
  const env = { MAVEN_OPTS: QUICK_JVM }
  // The clients write their logs below the home directory, which also holds the server's cache.
  const args = ['-B', 'test', jvm, `-DargLine=-Duser.home=${home} ${QUICK_JVM}`, ...flags]
  const output = await mustRun({ command: 'mvn', args, cwd, env, timeoutMs: BUILD_TIMEOUT_MS })
  match(output, new RegExp(`Tests run: ${count}, Failures: 0, Errors: 0, Skipped: 0$`, 'm'))
}

function plainArguments(cache: string, classPath: readonly string[] = jars): string[] {
  const options = [...QUICK_JVM.split(' '), `-Dapogee.cache.dir=${cache}`]
  return [...options, '-cp', [classes, ...classPath].join(delimiter), 'Plain']
}

function runPlain(cache: string, classPath?: readonly string[]): Promise<CommandResult> {
  const args = plainArguments(cache, classPath)
  return runCommand({ command: 'java', args, timeoutMs: START_TIMEOUT_MS })
}

test("the README's test passes in an empty project with the guide's pom.xml", async () => {
  const folder = temporaryFolder('junit-readme')
  const files = new Section('junit.md', 'Write a test').files()
  const source = files.get('src/test/java/OrdersTest.java')!
  for (const page of ['README.md', 'README.zh-CN.md']) {
    const shown = /^```java\n(.*?)^```/ms.exec(readFileSync(join(rootFolder, page), 'utf8'))![1]!
    ok(source.endsWith(shown), `${page} shows another test than the guide`)
  }
  for (const [name, text] of files) {
    mkdirSync(dirname(join(folder, name)), { recursive: true })
    writeFileSync(join(folder, name), text)
  }
  await passes(folder, 'jdk-8', 1)
})

for (const jdk of ['jdk-8', 'jdk-25'] as const) {
  test(`the Spring Boot example passes on ${jdk}`, async () => {
    await passes(copyOf('examples/junit'), jdk, 4)
  })
}

test('parallel Spring test classes have their own brokers, which end with the class', async () => {
  const folder = copyOf('examples/junit')
  cpSync(join(import.meta.dirname, 'spring'), join(folder, 'src/test/java/example'), {
    recursive: true,
  })
  await passes(folder, 'jdk-8', 2, ['-Dtest=IsolationTest$*', ...PARALLEL])
})

test('the 5.x client and the gRPC SDK work with default settings, in parallel forks', async () => {
  await passes(copyOf('e2e/junit/project'), 'jdk-25', 13, ['-DforkCount=2'])
})

test('the 4.9 client works with default settings', async () => {
  const flags = [`-Dclient=${rocketmqVersions.last4}`, '-Dtest=RemotingTest,FailoverTest']
  await passes(copyOf('e2e/junit/project'), 'jdk-8', 6, flags)
})

test('JVMs unpack the server at the same time, and repair a damaged cache', async () => {
  const cache = join(temporaryFolder('junit-cache'), 'with spaces')
  for (const { stderr, stdout } of await Promise.all([1, 2, 3].map(() => runPlain(cache))))
    match(stdout, /^started /, stderr)
  const [node] = globSync(join(cache, '*/node/bin/node'))
  const [program] = globSync(join(cache, '*/lib/apogee/bin/apogee.js'))
  const { ino } = statSync(node!)
  writeFileSync(program!, '')
  rmSync(join(dirname(program!), '../package.json'))
  match((await runPlain(cache)).stdout, /^started /)
  equal(statSync(node!).ino, ino)

  const crash = "console.error('no memory left'); process.exit(7)"
  writeFileSync(program!, crash.padEnd(statSync(program!).size))
  match((await runPlain(cache)).stderr, /the server exited with code 7:\nno memory left/)
})

test('a missing server and an unusable cache are named in the error', async () => {
  const file = join(temporaryFolder('junit-cache'), 'file')
  writeFileSync(file, '')
  match((await runPlain(file)).stderr, /cannot unpack the server into .*apogee\.cache\.dir/)
  match((await runPlain(file, [jars[0]!])).stderr, /io\.apogee:apogee-server with the classifier/)
})

test('the server exits when its JVM is killed', async () => {
  const args = [...plainArguments(join(home, '.cache/apogee')), 'wait']
  const logFile = join(home, 'plain.out')
  const jvm = new RunningProcess({ name: 'plain', command: 'java', args, logFile })
  const port = Number((await jvm.waitForLine(/^started /, START_TIMEOUT_MS)).split(':')[1])
  equal(await isFree(port, '127.0.0.1'), false)
  jvm.kill()
  await until('the port is free', START_TIMEOUT_MS, () => isFree(port, '127.0.0.1'))
})
