// Runs a long-lived process of the cluster. No test can pass without it, so its exit ends the test file at once.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { RunningProcess } from '../../harness/processes.ts'

export class Component {
  readonly process: RunningProcess
  private isKilled = false

  /** The output goes to `NAME.log` in `dir`. */
  constructor(dir: string, name: string, command: string, args: readonly string[]) {
    const logFile = join(dir, `${name}.log`)
    // Fewer garbage collections leave more CPU time to the pods.
    this.process = new RunningProcess({ name, command, args, logFile, env: { GOGC: '400' } })
    void this.process.exited.then(({ code, signal }) => {
      if (this.isKilled) return
      const end = readFileSync(logFile, 'utf8').slice(-4000)
      process.stderr.write(`${end}\n${name} exited unexpectedly with ${code ?? signal}\n`)
      process.exit(1)
    })
  }

  async kill(): Promise<void> {
    this.isKilled = true
    this.process.kill()
    await this.process.exited
  }
}
