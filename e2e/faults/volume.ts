// Creates volumes for tests: file systems that can lose their power, and small ones that become full.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmdirSync,
  truncateSync,
  writeFileSync,
} from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { mustRun, RunningProcess, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'

export const fileSystems = ['ext4', 'xfs'] as const
export type FileSystem = (typeof fileSystems)[number]
/** btrfs has quotas, and exFAT is case-insensitive. Neither supports a simulated power failure. */
type AnyFileSystem = FileSystem | 'btrfs' | 'exfat'

const FORMAT_OPTIONS = {
  ext4: ['-q', '-F', '-m', '0'],
  xfs: ['-q', '-f'],
  btrfs: ['-q', '-f'],
  exfat: [],
}

const SHUTDOWN = join(import.meta.dirname, 'shutdown-file-system.pl')
const PATH = `${process.env['PATH']}:/usr/sbin:/sbin`
const COMMAND_TIMEOUT_MS = 20_000

const mounted = new Set<string>()
let cleanupInstalled = false

/** Creates a folder for a mount. When this process ends, the folder is unmounted. */
function mountPoint(): string {
  if (!cleanupInstalled) {
    cleanupInstalled = true
    // Unmount before the harness deletes its folders. Otherwise it would delete the files on the volumes, too.
    process.prependListener('exit', () => {
      for (const path of mounted) detach(path)
    })
  }
  return mkdtempSync(join(tmpdir(), 'apogee-mount-'))
}

/** Unmount lazily, because a killed broker may still have open files for a moment. */
function detach(path: string): void {
  try {
    execFileSync('umount', ['-l', path], { stdio: 'ignore' })
    rmdirSync(path)
  } catch {
    console.error(`could not unmount ${path}`)
  }
}

async function run(command: string, args: readonly string[]): Promise<string> {
  return await mustRun({ command, args, timeoutMs: COMMAND_TIMEOUT_MS, env: { PATH } })
}

interface PowerCut {
  /** Cuts the power. The next mount finds only what was synced before. All calls on open files fail with EIO. */
  cut(): Promise<void>
}

/** A file system on a loop device over a sparse image. */
export class LoopVolume {
  readonly path: string
  readonly fileSystem: AnyFileSystem
  private readonly image: string

  private constructor(fileSystem: AnyFileSystem, image: string, path: string) {
    this.fileSystem = fileSystem
    this.image = image
    this.path = path
  }

  static async create(fileSystem: AnyFileSystem, sizeMiB: number): Promise<LoopVolume> {
    const image = join(temporaryFolder('image'), `${fileSystem}.img`)
    const volume = new LoopVolume(fileSystem, image, mountPoint())
    writeFileSync(image, '')
    truncateSync(image, sizeMiB * 2 ** 20)
    await volume.format()
    await volume.mount()
    return volume
  }

  /** Limits a btrfs volume to this many MiB, or removes the limit. */
  async setQuota(sizeMiB: number | null): Promise<void> {
    await run('btrfs', ['quota', 'enable', this.path])
    await run('btrfs', ['qgroup', 'limit', sizeMiB === null ? 'none' : `${sizeMiB}M`, this.path])
  }

  /** Stalls all writes during `work`. The shell thaws the volume even if this process is killed. */
  async whileFrozen(work: () => Promise<void>): Promise<void> {
    // On a folder that is not a mount point, fsfreeze would freeze the file system around it.
    const script =
      'mountpoint -q "$0" && fsfreeze -f "$0" && { trap "" PIPE; echo; read x; fsfreeze -u "$0"; }'
    const shell = spawn('sh', ['-c', script, this.path], { env: { PATH }, detached: true })
    const exited = once(shell, 'exit')
    try {
      await once(shell.stdout, 'data', { signal: AbortSignal.timeout(COMMAND_TIMEOUT_MS) })
      await work()
    } finally {
      shell.stdin.end()
      await exited
    }
  }

  /** Prepares a power cut, so that it happens exactly when `cut` is called. */
  async armPowerCut(): Promise<PowerCut> {
    const name = 'power cut'
    const logFile = join(temporaryFolder('cut'), 'cut.out')
    const running = new RunningProcess({
      name,
      command: 'perl',
      args: [SHUTDOWN, this.path],
      logFile,
    })
    await running.waitForLine(/^ready/, COMMAND_TIMEOUT_MS)
    return {
      cut: async () => {
        running.write('now\n')
        await running.waitForLine(/^done/, COMMAND_TIMEOUT_MS)
        await running.exited
      },
    }
  }

  /**
   * Unmounts and mounts the volume. The file system replays its journal, as after a restart of the machine. No process
   * may have open files on the volume.
   */
  async remount(): Promise<void> {
    await this.unmount()
    await this.mount()
  }

  /** Replaces the file system with an empty one. */
  async reformat(): Promise<void> {
    await this.unmount()
    await this.format()
    await this.mount()
  }

  async dispose(): Promise<void> {
    await run('umount', [this.path])
    mounted.delete(this.path)
    rmdirSync(this.path)
  }

  /**
   * A mount namespace that another test has made meanwhile has a copy of the mount. The copy would keep the file system
   * alive, with its cache and its shutdown, and the next mount would join it. Removing the folder detaches all copies.
   */
  private async unmount(): Promise<void> {
    await run('umount', [this.path])
    rmdirSync(this.path)
    mkdirSync(this.path)
    const isDetached = async (): Promise<boolean> =>
      (await run('losetup', ['--associated', this.image])) === ''
    await until('the loop device is detached', COMMAND_TIMEOUT_MS, isDetached)
  }

  private async format(): Promise<void> {
    await run(`mkfs.${this.fileSystem}`, [...FORMAT_OPTIONS[this.fileSystem], this.image])
  }

  private async mount(): Promise<void> {
    const type = this.fileSystem === 'exfat' ? 'exfat-fuse' : this.fileSystem
    await run('mount', ['-t', type, '-o', 'loop', this.image, this.path])
    mounted.add(this.path)
  }
}

/** A tmpfs, which is full at exactly its size. */
export class MemoryVolume {
  readonly path: string

  private constructor(path: string) {
    this.path = path
  }

  static async create(sizeMiB: number): Promise<MemoryVolume> {
    const path = mountPoint()
    await run('mount', ['-t', 'tmpfs', '-o', `size=${sizeMiB}m`, 'apogee-test', path])
    mounted.add(path)
    return new MemoryVolume(path)
  }

  async resize(sizeMiB: number): Promise<void> {
    await run('mount', ['-o', `remount,size=${sizeMiB}m`, this.path])
  }

  async dispose(): Promise<void> {
    await run('umount', [this.path])
    mounted.delete(this.path)
    rmdirSync(this.path)
  }
}

/**
 * Writes another boot name into a broker's abort file. By this name the broker recognises that the machine was started
 * anew, as it is after a real power cut. In these tests only the volume loses its power.
 */
export function nameAnotherBoot(storeDir: string): void {
  const path = join(storeDir, 'abort')
  if (!existsSync(path)) return
  writeFileSync(path, readFileSync(path, 'latin1').replace(/^boot=.*$/m, 'boot=another'), 'latin1')
}
