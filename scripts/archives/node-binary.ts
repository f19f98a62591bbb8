// Downloads Node.js binaries with npm, and keeps the packages in .cache/node-binaries.
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { dirname, join } from 'node:path'
import type { NodePackage, Platform } from './platforms.ts'

/** Writes the binary and its license into `folder`, with the layout of the archives from nodejs.org. */
export function writeNode(root: string, platform: Platform, folder: string): void {
  mkdirSync(folder, { recursive: true })
  const extract = (from: NodePackage, path: string, strip: number): void => {
    const args = ['-xzf', download(root, from), `--strip-components=${strip}`, `package/${path}`]
    execFileSync('tar', args, { cwd: folder })
  }
  if (platform.isWindows === true) extract(platform.node, 'bin/node.exe', 2)
  else extract(platform.node, 'bin/node', 1)
  extract(platform.license ?? platform.node, 'LICENSE', 1)
}

/** Returns the path of the package's tarball, after checking it against the pinned hash. */
function download(root: string, { name, version, integrity }: NodePackage): string {
  const fileName = `${name}-${version}.tgz`
  const file = join(root, '.cache', 'node-binaries', fileName)
  if (!existsSync(file)) {
    mkdirSync(dirname(file), { recursive: true })
    // Concurrent builds must not see a partial file.
    const cwd = mkdtempSync(`${file}.`)
    try {
      const args = ['pack', `${name}@${version}`, '--ignore-scripts', '--loglevel=error']
      execFileSync('npm', args, { cwd, shell: process.platform === 'win32' })
      renameSync(join(cwd, fileName), file)
    } finally {
      rmSync(cwd, { recursive: true })
    }
  }
  const actual = `sha512-${hash('sha512', readFileSync(file), 'base64')}`
  if (actual !== integrity) {
    throw new Error(`${file} has the hash ${actual} instead of ${integrity}; delete it and retry`)
  }
  return file
}
