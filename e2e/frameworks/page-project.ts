// Extracts a Maven or Go project from a page of the guide, and runs the page's commands against `apogee start`.
import { equal, ok } from 'node:assert/strict'
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { commandsOf } from '../../scripts/snippets/extract.ts'
import { apogeeCommand, startApogeeProcess } from '../harness/apogee.ts'
import { rootFolder } from '../harness/builds.ts'
import { QUICK_START } from '../harness/java.ts'
import { mustRun, RunningProcess, temporaryFolder } from '../harness/processes.ts'

/** The first build downloads its dependencies. */
const BUILD_LIMIT_MS = 600_000
/** The Java client can take 50 s to discover the retry topic of a new group. */
export const OUTPUT_LIMIT_MS = 120_000
/** The optimizing compiler would take most of the CPU time of Maven and the applications. */
const JVM_FLAGS = [...QUICK_START, '-XX:TieredStopAtLevel=1'].join(' ')
const CLI = 'apogee '
const FREE_PORTS = '--port 0 --namesrv-port 0 --http-port 0 --set grpcServerPort=0'.split(' ')

/** The text between a heading and the next heading. */
export class Section {
  private readonly text: string

  constructor(page: string, heading: string) {
    const sections = readFileSync(join(rootFolder, 'docs/guide', page), 'utf8').split(/^##? /m)
    const text = sections.find((section) => section.startsWith(heading))
    ok(text !== undefined, `${page} has no heading "${heading}"`)
    this.text = text
  }

  /** Returns the code blocks that follow a line such as "`pom.xml`:", by file name. */
  files(): Map<string, string> {
    const blocks = this.text.matchAll(/^`(\S+)`:\n\n```\w+\n(.*?)^```/gms)
    return new Map([...blocks].map(([, name, code]) => [name!, code!]))
  }

  /** Returns the only code block in this language. */
  block(language: string): string {
    const blocks = [...this.text.matchAll(/^```(\w+)\n(.*?)^```/gms)]
    const found = blocks.filter(([, name]) => name === language)
    equal(found.length, 1, `expected one ${language} block in "${this.text.split('\n')[0]}"`)
    return found[0]![2]!
  }
}

/** An empty project directory, for which `start` runs a server. End the processes with `endAllProcesses`. */
export class PageProject {
  private readonly folder = temporaryFolder('page-project')
  private readonly nameserver: string

  constructor(nameserver: string) {
    this.nameserver = nameserver
  }

  static async start(flags: readonly string[] = []): Promise<PageProject> {
    const folder = temporaryFolder('page-server')
    // `--secure` saves a CLI context, which must not replace the developer's own.
    process.env['XDG_CONFIG_HOME'] = folder
    const { ports } = await startApogeeProcess('start', [...FREE_PORTS, ...flags], folder)
    return new PageProject(`127.0.0.1:${ports.namesrv}`)
  }

  /** Saves the files, changing only the NameServer address. */
  save(files: ReadonlyMap<string, string>): void {
    for (const [name, code] of files) {
      const path = join(this.folder, name)
      mkdirSync(dirname(path), { recursive: true })
      writeFileSync(path, code.replaceAll('127.0.0.1:9876', this.nameserver))
    }
  }

  /** Runs one command to completion and returns its output. Rejects when it fails. */
  run(line: string): Promise<string> {
    if (line.startsWith(CLI)) {
      const words = line.slice(CLI.length).trim().split(' ')
      return apogeeCommand(words, { NAMESRV_ADDR: this.nameserver })
    }
    const args = ['-c', `exec ${line}`]
    const env = { MAVEN_OPTS: `${process.env['MAVEN_OPTS'] ?? ''} ${JVM_FLAGS}` }
    return mustRun({ command: 'sh', args, env, cwd: this.folder, timeoutMs: BUILD_LIMIT_MS })
  }

  /**
   * Runs an `sh` block whose last command starts the application, and waits for the lines that the page shows. Their
   * order is not checked, because they come from different threads.
   */
  async launch(block: string, env: Readonly<Record<string, string>> = {}): Promise<RunningProcess> {
    const { text, prints } = commandsOf(block).at(-1)!
    ok(prints.length > 0, `the page shows no output for ${text}`)
    const application = await this.buildAndStart(block, env)
    for (const line of prints)
      await application.waitForLine(new RegExp(`^${line}$`), OUTPUT_LIMIT_MS)
    return application
  }

  /** Like `launch`, but does not wait for output. */
  async buildAndStart(
    block: string,
    env: Readonly<Record<string, string>> = {},
  ): Promise<RunningProcess> {
    const commands = commandsOf(block)
    const { text } = commands.pop()!
    for (const command of commands) await this.run(command.text)
    return new RunningProcess({
      name: text,
      command: 'sh',
      args: ['-c', `exec ${text}`],
      cwd: this.folder,
      // The clients write their logs below the home directory.
      env: {
        ...env,
        HOME: this.folder,
        JAVA_TOOL_OPTIONS: `-Duser.home=${this.folder} ${JVM_FLAGS}`,
      },
      logFile: join(this.folder, 'output.log'),
    })
  }
}
