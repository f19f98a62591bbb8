// The control group of the test cluster, below which each node gets its own. It has one folder in each hierarchy.
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { getPriority } from 'node:os'
import { dirname, join } from 'node:path'

const ROOT = '/sys/fs/cgroup'
const REMOVAL_MS = 60_000
const isVersion2 = existsSync(join(ROOT, 'cgroup.controllers'))

/** Returns the folders for a new control group below that of this process. */
export function cgroupFolders(name: string): string[] {
  // In version 2, only the root can both contain processes and delegate controllers.
  if (isVersion2) return [join(ROOT, name)]
  const lines = readFileSync('/proc/self/cgroup', 'utf8')
  return [...lines.matchAll(/^\d+:(?:name=)?([^:\n]+):(.+)$/gm)].map(([, hierarchy, own]) =>
    join(ROOT, hierarchy!, own!, name),
  )
}

export function createCgroup(folders: readonly string[]): void {
  for (const folder of folders) {
    mkdirSync(folder)
    // In version 1, a new cpuset is empty and accepts no process.
    for (const file of ['cpuset.cpus', 'cpuset.mems']) {
      if (isVersion2 || !existsSync(join(folder, file))) continue
      writeFileSync(join(folder, file), readFileSync(join(dirname(folder), file)))
    }
  }
}

/** Creates the parent of the nodes' groups. It gets the CPU share of eight processes at the niceness of this one. */
export function createClusterCgroup(folders: readonly string[]): void {
  createCgroup(folders)
  const weight = 8 / 1.25 ** getPriority()
  for (const folder of folders) {
    if (isVersion2) {
      writeFileSync(join(folder, 'cgroup.subtree_control'), '+cpu +cpuset +memory +pids')
      writeFileSync(join(folder, 'cpu.weight'), String(Math.ceil(100 * weight)))
    } else if (existsSync(join(folder, 'cpu.shares'))) {
      writeFileSync(join(folder, 'cpu.shares'), String(Math.ceil(1024 * weight)))
    }
  }
}

/** Removes a control group and its descendants. Blocks until their processes have exited. */
export function removeCgroup(folders: readonly string[]): void {
  const deadline = Date.now() + REMOVAL_MS
  for (const folder of folders) {
    while (existsSync(folder)) {
      try {
        removeTree(folder)
      } catch (error) {
        if (Date.now() > deadline) throw error
        Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 20)
      }
    }
  }
}

function removeTree(folder: string): void {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    if (entry.isDirectory()) removeTree(join(folder, entry.name))
  }
  rmdirSync(folder)
}
