// The compilers that several suites use. Each suite installs its other tools itself.
import { spawnSync } from 'node:child_process'
import type { Run } from '../test/runs.ts'

/** A shell command that succeeds when the tool is present, and the argument of e2e/install-tools.sh that installs it. */
type Tool = readonly [probe: string, argument: string]

const GATE_TOOLS: readonly Tool[] = [
  ['command -v javac', 'javac=default-jdk-headless'],
  ['command -v mvn', 'mvn=maven'],
  ['command -v chromium', 'chromium'],
]

const OTHER_TOOLS: readonly Tool[] = [
  ['command -v go', 'go=golang-go'],
  ['command -v tmux', 'tmux'],
  // Debian has the modules that create a virtual environment in a separate package.
  ['python3 -c "import ensurepip, venv"', 'python3-venv'],
]

export function missingTools(run: Run): string[] {
  const tools = run === 'gate' ? GATE_TOOLS : [...GATE_TOOLS, ...OTHER_TOOLS]
  const missing = tools.filter(([probe]) => spawnSync('sh', ['-c', probe]).status !== 0)
  return missing.map(([, argument]) => argument)
}
