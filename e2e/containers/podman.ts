// Builds Apogee's image from the Dockerfile and runs containers, with podman as root. Images and containers are kept
// below .cache, apart from those of the machine.
import { createHash } from 'node:crypto'
import { existsSync, globSync, mkdirSync, readFileSync, realpathSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { refuseInReleaseRun } from '@apogee/base/testing'
import { cacheFolder, lock, rootFolder } from '../harness/builds.ts'
import {
  type CommandResult,
  mustRun,
  RunningProcess,
  runCommand,
  temporaryFolder,
} from '../harness/processes.ts'
import { writeBaseFiles, writeDebianFiles } from './base-image.ts'

const TIMEOUT_MS = 120_000
const BUILD_TIMEOUT_MS = 600_000
const PATH = '/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'
const INPUTS = [
  '{Dockerfile,.dockerignore,package-lock.json}',
  '{deploy/image,scripts/build}/**',
  'scripts/image.ts',
  'packages/*/{src,web,bin,conf}/**',
]

mkdirSync(join(cacheFolder, 'podman'), { recursive: true })
const folder = realpathSync(join(cacheFolder, 'podman'))
// podman refuses a long path for its state, which holds sockets.
const state = `/run/apogee-podman-${digest([folder])}`

/** crun and systemd's cgroups do not work on every machine, and podman's default limits can be above the machine's. */
const CONFIGURATION = `[containers]
default_ulimits = ["nofile=17000:17000", "nproc=4096:4096"]
log_driver = "k8s-file"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
runtime = "runc"
[network]
network_backend = "netavark"
`
const configuration = join(folder, `containers-${digest([CONFIGURATION])}.conf`)
if (!existsSync(configuration)) writeFileSync(configuration, CONFIGURATION)

/** The words that start podman. */
export const podmanCommand: readonly [string, ...string[]] = [
  'env',
  `CONTAINERS_CONF=${configuration}`,
  // Without this, podman asks systemd for a timer that runs the health check. The tests run the check themselves.
  'DISABLE_HC_SYSTEMD=true',
  'podman',
  `--root=${join(folder, 'store')}`,
  `--runroot=${state}`,
  `--tmpdir=${state}/tmp`,
  `--network-config-dir=${join(folder, 'networks')}`,
]

/** Runs podman and returns its output. Rejects when it fails. */
export function podman(...words: string[]): Promise<string> {
  const [command, ...args] = [...podmanCommand, ...words]
  return mustRun({ command, args, timeoutMs: TIMEOUT_MS })
}

/** Runs podman and returns how it has ended. */
export function tryPodman(...words: string[]): Promise<CommandResult> {
  const [command, ...args] = [...podmanCommand, ...words]
  return runCommand({ command, args, timeoutMs: TIMEOUT_MS })
}

/**
 * Starts `podman run --rm --name NAME WORDS…` in the foreground, so that the process has the output and the exit code
 * of the container, and passes SIGTERM on. SIGKILL does not reach the container: end it with `removeContainers`. `words`
 * must choose a network, such as `--network ns:PATH`, because podman's own would change the firewall of the machine.
 */
export function runContainer(name: string, words: readonly string[]): RunningProcess {
  if (!words.some((word) => word.startsWith('--network'))) throw new Error('no --network is given')
  const [command, ...args] = [...podmanCommand, 'run', '--rm', '--pull=never', '--name', name]
  const logFile = join(temporaryFolder('container'), `${name}.log`)
  return new RunningProcess({ name, command, args: [...args, ...words], logFile })
}

/** Kills and removes containers. Names that no container has are skipped. */
export async function removeContainers(...names: string[]): Promise<void> {
  if (names.length > 0) await podman('rm', '--force', '--ignore', '--time=0', '--volumes', ...names)
}

/** Returns the name of the base image, which is made from the programs of this machine. */
export function baseImage(...programs: string[]): Promise<string> {
  return importBase(programs, (root) => writeBaseFiles(root, programs))
}

/** Returns the name of a base image that has apt-get, like the official one. */
export function debianImage(): Promise<string> {
  return importBase(['debian'], writeDebianFiles)
}

function importBase(
  variant: readonly string[],
  write: (root: string) => Promise<void>,
): Promise<string> {
  const recipe = readFileSync(join(import.meta.dirname, 'base-image.ts'))
  return once(
    `localhost/apogee-base:${digest([process.version, recipe, ...variant])}`,
    async (name) => {
      const files = temporaryFolder('base')
      await write(join(files, 'root'))
      const archive = join(files, 'base.tar')
      const args = ['-C', join(files, 'root'), '-cf', archive, '.']
      await mustRun({ command: 'tar', args, timeoutMs: TIMEOUT_MS })
      await podman('import', '--quiet', '--change', `ENV PATH=${PATH}`, archive, name)
    },
  )
}

/**
 * Returns the name of Apogee's image, and builds it unless there is one of the same sources. APOGEE_TEST_IMAGE names an
 * image to take instead.
 */
export async function apogeeImage(makeBase: () => Promise<string> = baseImage): Promise<string> {
  refuseInReleaseRun('a container')
  const given = process.env['APOGEE_TEST_IMAGE']
  if (given !== undefined) return given
  const base = await makeBase()
  const files = globSync(INPUTS, { cwd: rootFolder, withFileTypes: true })
    .filter((entry) => entry.isFile() && !entry.name.endsWith('.test.ts'))
    .map((entry) => join(entry.parentPath, entry.name))
    .toSorted()
  const contents = files.flatMap((file) => [relative(rootFolder, file), readFileSync(file)])
  return once(`localhost/apogee:${digest([base, ...contents])}`, async (name) => {
    // Docker's format keeps the health check.
    const words = ['build', '--format=docker', '--layers=false', '--pull=never', '--network=host']
    words.push(...(await npmSecrets()), '--build-arg', `BASE=${base}`, '--tag', name, rootFolder)
    const [command, ...args] = [...podmanCommand, ...words]
    await mustRun({ command, args, timeoutMs: BUILD_TIMEOUT_MS })
  })
}

/** Returns the name of an image that only sleeps, for the sandbox containers of pods. It shares the layers of `base`. */
export function pauseImage(base: string): Promise<string> {
  const recipe = `FROM ${base}\nENTRYPOINT ["sleep", "infinity"]\n`
  return once(`localhost/apogee-pause:${digest([recipe])}`, async (name) => {
    const context = temporaryFolder('pause')
    writeFileSync(join(context, 'Dockerfile'), recipe)
    await podman('build', '--format=docker', '--pull=never', '--tag', name, context)
  })
}

/** Returns the options that let npm in the build reach its registry in the same way as npm on this machine. */
async function npmSecrets(): Promise<string[]> {
  const keys = ['registry', 'proxy', 'https-proxy', 'noproxy', 'strict-ssl']
  const args = ['config', 'get', 'userconfig', 'cafile', ...keys]
  const lines = (await mustRun({ command: 'npm', args, timeoutMs: TIMEOUT_MS })).split('\n')
  const set = lines.filter((line) => !/=(?:null)?$/.test(line))
  const setting = (key: string): string | undefined =>
    set.find((line) => line.startsWith(`${key}=`))?.slice(key.length + 1)
  const own = setting('userconfig') ?? ''
  const settings = set.filter((line) => keys.includes(line.split('=')[0]!))
  const npmrc = join(temporaryFolder('npm'), 'npmrc')
  writeFileSync(npmrc, [existsSync(own) ? readFileSync(own, 'utf8') : '', ...settings].join('\n'))
  const ca = setting('cafile') ?? process.env['NODE_EXTRA_CA_CERTS']
  return [
    `--secret=id=npmrc,src=${npmrc}`,
    ...(ca === undefined ? [] : [`--secret=id=ca,src=${ca}`]),
  ]
}

/** Makes the image `name` unless it exists. Test files that run side by side wait for each other. */
async function once(name: string, make: (name: string) => Promise<void>): Promise<string> {
  const unlock = await lock(join(folder, 'build.lock'))
  try {
    if ((await tryPodman('image', 'exists', name)).code !== 0) await make(name)
    return name
  } finally {
    unlock()
  }
}

function digest(parts: readonly (string | Buffer)[]): string {
  const hash = createHash('sha256')
  for (const part of parts) hash.update(part)
  return hash.digest('hex').slice(0, 12)
}
