// Describes the machine on which a result was measured. Without this, results cannot be compared.
import { spawnSync } from 'node:child_process'
import { readFileSync, statfsSync } from 'node:fs'
import { cpus, release, totalmem, type } from 'node:os'

export interface Machine {
  cpuModel: string
  cores: number
  memoryGiB: number
  kernel: string
  node: string
  java: string | null
  /** File system of the folder with the stores. */
  disk: string
  commit: string
  /** True when the checkout had changes that were not committed. */
  dirty: boolean
}

function said(command: string, args: readonly string[]): string | null {
  const result = spawnSync(command, args, { encoding: 'utf8' })
  return result.status === 0 ? `${result.stdout}${result.stderr}`.trim() : null
}

/** Returns the file system of a folder: that of the longest mount point above it in /proc/mounts. */
function diskOf(folder: string): string {
  const mounts = readFileSync('/proc/mounts', 'utf8').trim().split('\n')
  const best = mounts
    .map((line) => line.split(' '))
    .filter(([, point = '']) => point === '/' || folder === point || folder.startsWith(`${point}/`))
    .toSorted(([, a = ''], [, b = '']) => b.length - a.length)[0]
  return best === undefined ? 'unknown' : `${best[2]}`
}

export function machineFacts(storeFolder: string): Machine {
  const all = cpus()
  return {
    cpuModel: all[0]?.model ?? 'unknown',
    cores: all.length,
    memoryGiB: Math.round(totalmem() / 2 ** 30),
    kernel: `${type()} ${release()}`,
    node: process.version,
    java: said('java', ['-version'])?.split('\n')[0] ?? null,
    disk: diskOf(storeFolder),
    commit: said('git', ['rev-parse', '--short', 'HEAD']) ?? 'unknown',
    dirty:
      (said('git', ['status', '--porcelain', 'packages', 'bench', ':!bench/results', ':!*.md']) ??
        '') !== '',
  }
}

export function freeGiB(folder: string): number {
  const { bavail, bsize } = statfsSync(folder)
  return (bavail * bsize) / 2 ** 30
}

/** Returns the ticks in which the cores have worked, and those in which the host of a virtual machine kept them waiting. */
function cpuTicks(): { busy: number; stolen: number } {
  const ticks = readFileSync('/proc/stat', 'utf8').split(/\s+/, 9).slice(1).map(Number)
  const [user = 0, nice = 0, system = 0, , , irq = 0, softirq = 0, stolen = 0] = ticks
  return { busy: user + nice + system + irq + softirq, stolen }
}

/** Returns a function that tells which share of the wanted CPU time the host has withheld since this call. */
export function watchSteal(): () => number {
  const before = cpuTicks()
  return () => {
    const now = cpuTicks()
    const stolen = now.stolen - before.stolen
    return stolen / Math.max(1, stolen + now.busy - before.busy)
  }
}
