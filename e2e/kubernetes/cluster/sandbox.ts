// Runs a test file again in network, mount and process namespaces of its own. The kernel ends all processes, mounts and
// links in them when their first process ends, so a failure or a signal leaves nothing behind. This needs root.
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { basename } from 'node:path'
import { temporaryFolder } from '../../harness/processes.ts'
import { cgroupFolders, createClusterCgroup, removeCgroup } from './cgroups.ts'

const FOLDER_VARIABLE = 'APOGEE_TEST_SANDBOX'

export interface Sandbox<Tools> {
  /** A folder that is removed at the end. */
  readonly dir: string
  /** The folders of the control group below which the nodes run. It is removed at the end, too. */
  readonly cgroup: readonly string[]
  readonly tools: Tools
}

/**
 * Returns only in the process inside the sandbox; the process outside ends with the exit code of that one.
 * `prepare` runs outside, where it can download and build. It gets the sandbox's folder, and its result must be JSON.
 */
export async function enterSandbox<Tools>(
  prepare: (dir: string) => Promise<Tools>,
): Promise<Sandbox<Tools>> {
  const inherited = process.env[FOLDER_VARIABLE]
  if (inherited !== undefined) return JSON.parse(inherited) as Sandbox<Tools>

  const dir = temporaryFolder('kubernetes')
  const tools = await prepare(dir)
  const sandbox: Sandbox<Tools> = { dir, cgroup: cgroupFolders(basename(dir)), tools }
  const unshare = ['unshare', '--net', '--mount', '--pid', '--mount-proc', '--kill-child']
  // The shell stays as process 1, because it reaps orphans.
  const script = 'mount -t tmpfs run /run && mount -t tmpfs shm /dev/shm && "$@"; exit $?'
  // The servers in the sandbox end with it, so the test does not wait for them.
  const again = [
    process.execPath,
    ...process.execArgv,
    '--test-force-exit',
    ...process.argv.slice(1),
  ]
  let child: ChildProcess | undefined
  // This listener comes before the one that removes the folder, to which the containers write until they are dead.
  process.prependListener('exit', () => {
    child?.kill('SIGKILL')
    removeCgroup(sandbox.cgroup)
  })
  // A second signal must not end this process while it cleans up.
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => process.exit(130))
  createClusterCgroup(sandbox.cgroup)
  child = spawn(
    'setpriv',
    ['--pdeathsig', 'KILL', ...unshare, 'bash', '-c', script, 'sandbox', ...again],
    { stdio: 'inherit', env: { ...process.env, [FOLDER_VARIABLE]: JSON.stringify(sandbox) } },
  )
  const [code] = (await once(child, 'exit')) as [number | null]
  process.exit(code ?? 1)
}
