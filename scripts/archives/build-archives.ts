// Builds the archives that run without an installed Node.js. Each has one folder, apogee-VERSION-PLATFORM:
//
//   bin/apogee, bin/mqadmin, …     launchers; *.cmd on Windows
//   node/bin/node, node/LICENSE    Node.js; node/node.exe on Windows
//   lib/apogee/                    the built package with its node_modules, without symbolic links
//   LICENSE
import { execFileSync } from 'node:child_process'
import { hash } from 'node:crypto'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { makeReadable, writeInstalledProgram } from '../build/installed-program.ts'
import { readWorkspaceManifest } from '../build/workspace-exports.ts'
import { cmdLauncher, shellLauncher } from './launchers.ts'
import { writeNode } from './node-binary.ts'
import { PLATFORMS } from './platforms.ts'
import { writeZip } from './zip.ts'

const ARCHIVE = /^apogee-.*\.(?:tar\.gz|zip)$/
/** When root unpacks an archive, the files keep the owner recorded in it. GNU tar and BSD tar have different options. */
const OWNER = process.platform === 'linux' ? ['--owner=0', '--group=0'] : ['--uid=0', '--gid=0']

/** Writes the archives of the platforms to `target`, and SHA256SUMS for all archives there. Returns their paths. */
export async function buildArchives(
  root: string,
  target: string,
  platforms: readonly string[],
): Promise<string[]> {
  const { version, bin = {} } = readWorkspaceManifest(root, 'apogee')
  mkdirSync(target, { recursive: true })
  const work = mkdtempSync(join(target, '.build-'))
  const files: string[] = []
  try {
    await writeInstalledProgram(root, join(work, 'lib'))
    for (const name of platforms) {
      const platform = PLATFORMS.get(name)!
      const isWindows = platform.isWindows === true
      const top = join(work, `apogee-${version}-${name}`)
      cpSync(join(work, 'lib'), join(top, 'lib'), { recursive: true })
      cpSync(join(root, 'LICENSE'), join(top, 'LICENSE'))
      writeNode(root, platform, join(top, 'node'))
      writeLaunchers(join(top, 'bin'), Object.keys(bin), isWindows)
      makeReadable(work)
      const packed = pack(top, isWindows)
      const file = join(target, basename(packed))
      renameSync(packed, file)
      files.push(file)
    }
  } finally {
    rmSync(work, { recursive: true })
  }
  writeChecksums(target)
  return files
}

function writeLaunchers(folder: string, programs: readonly string[], isWindows: boolean): void {
  mkdirSync(folder)
  for (const program of programs) {
    if (isWindows) writeFileSync(join(folder, `${program}.cmd`), cmdLauncher(program))
    else writeFileSync(join(folder, program), shellLauncher(program))
  }
}

function pack(top: string, isWindows: boolean): string {
  const file = `${top}.${isWindows ? 'zip' : 'tar.gz'}`
  if (isWindows) writeZip(file, top)
  else execFileSync('tar', ['-czf', file, ...OWNER, basename(top)], { cwd: dirname(top) })
  return file
}

/** The format is that of `sha256sum`. */
function writeChecksums(folder: string): void {
  const names = readdirSync(folder).filter((name) => ARCHIVE.test(name))
  const lines = names
    .sort()
    .map((name) => `${hash('sha256', readFileSync(join(folder, name)))}  ${name}\n`)
  writeFileSync(join(folder, 'SHA256SUMS'), lines.join(''))
}
