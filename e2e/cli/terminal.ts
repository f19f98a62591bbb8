// Runs a shell in tmux, which is a real terminal without a window. Tests press its keys and read its screen.

import { execFile } from 'node:child_process'
import { dirname } from 'node:path'
import { promisify } from 'node:util'
import { apogeeBin } from '../harness/builds.ts'
import { until } from '../harness/until.ts'

const run = promisify(execFile)
const POLL_MS = 50
const WAIT_LIMIT_MS = 30_000
/** The terminal shows `^C` where Ctrl-C was pressed. */
const EXIT_CODE = /^(?:\^C)*code=(\d+)$/m
const PROMPT = 'apogee-e2e>'

let terminals = 0

/** A shell in which `apogee` is the program under test. */
export class Terminal {
  private readonly socket = `apogee-e2e-${process.pid}-${terminals++}`

  static async open(
    environment: Readonly<Record<string, string>>,
    size: { columns: number; rows: number } = { columns: 100, rows: 40 },
  ): Promise<Terminal> {
    const terminal = new Terminal()
    const variables = Object.entries(environment).map(([name, value]) => `${name}=${value}`)
    const path = `PATH=${dirname(process.execPath)}:${process.env['PATH'] ?? ''}`
    const shell = [
      'env',
      '-u',
      'NO_COLOR',
      '-u',
      'FORCE_COLOR',
      '-u',
      'NODE_TEST_CONTEXT',
      path,
      ...variables,
      `PS1=${PROMPT} `,
    ]
    const sizes = ['-x', String(size.columns), '-y', String(size.rows)]
    await terminal.tmux('new-session', '-d', ...sizes, ...shell, 'bash', '--norc', '--noprofile')
    await terminal.waitFor(/apogee-e2e>/)
    await terminal.type(`apogee() { node '${apogeeBin}' "$@"; }`)
    await terminal.clear()
    return terminal
  }

  /** Types a line and presses Enter. */
  async type(line: string): Promise<void> {
    await this.tmux('send-keys', '-l', line)
    await this.key('Enter')
  }

  /** Presses a key, for example `C-c`, `Enter` or `y`. The names are those of tmux. */
  async key(name: string): Promise<void> {
    await this.tmux('send-keys', name)
  }

  /** Returns the text on the screen. When `isStyled` is true, it contains the escape codes for colours. */
  async screen(isStyled = false): Promise<string> {
    const { stdout } = await this.tmux('capture-pane', '-p', ...(isStyled ? ['-e'] : []))
    return stdout
  }

  /** Waits until the screen matches the pattern, and returns its text. */
  async waitFor(pattern: RegExp): Promise<string> {
    let screen = ''
    const matches = async (): Promise<boolean> => {
      screen = await this.screen()
      return pattern.test(screen)
    }
    const options = { pollMs: POLL_MS, failFast: true, state: () => `it shows:\n${screen}` }
    await until(`${pattern} on the screen`, WAIT_LIMIT_MS, matches, options)
    return screen
  }

  /** Runs a line to its end. Returns the screen and the exit code of the first program in the line. */
  async command(line: string): Promise<{ screen: string; code: number }> {
    await this.type(`${line}; echo "code=\${PIPESTATUS[0]}"`)
    return await this.waitForEnd()
  }

  /** Waits for the end of a line that was begun with `begin`. */
  async waitForEnd(): Promise<{ screen: string; code: number }> {
    const screen = await this.waitFor(EXIT_CODE)
    const code = Number(EXIT_CODE.exec(screen)![1])
    await this.clear()
    return { screen, code }
  }

  /** Starts a line without waiting for its end. Call `waitForEnd` for that. */
  async begin(line: string): Promise<void> {
    await this.type(`${line}; echo "code=\${PIPESTATUS[0]}"`)
  }

  async close(): Promise<void> {
    await this.tmux('kill-server')
  }

  /** Clears the screen and waits until only the prompt is on it. */
  async clear(): Promise<void> {
    await this.type('clear')
    await this.waitFor(/^apogee-e2e>\s*$/)
  }

  private tmux(...words: string[]): Promise<{ stdout: string; stderr: string }> {
    return run('tmux', ['-L', this.socket, '-f', '/dev/null', ...words])
  }
}
