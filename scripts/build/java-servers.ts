// Writes the content of the server's Maven artifacts. ServerFiles.java unpacks it.
//
//   PLATFORM/io/apogee/server/PLATFORM/
//     node/, lib/    as in an archive
//     files.txt      a hash of all files, then one line for each file: its size, a space and its path
import { createHash } from 'node:crypto'
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { writeNode } from '../archives/node-binary.ts'
import { PLATFORMS } from '../archives/platforms.ts'
import { writeInstalledProgram } from './installed-program.ts'

export const THIS_PLATFORM: string = `${process.platform.replace('win32', 'win')}-${process.arch}`
const HASH_DIGITS = 16

/** Replaces `target`, so that Maven cannot pack the server of an earlier build. */
export async function writeJavaServers(
  root: string,
  target: string,
  platforms: readonly string[],
): Promise<void> {
  rmSync(target, { recursive: true, force: true })
  const lib = join(target, 'lib')
  await writeInstalledProgram(root, lib)
  for (const name of platforms) {
    const top = join(target, name, 'io/apogee/server', name)
    cpSync(lib, join(top, 'lib'), { recursive: true })
    writeNode(root, PLATFORMS.get(name)!, join(top, 'node'))
    writeFileSync(join(top, 'files.txt'), fileList(top))
  }
  rmSync(lib, { recursive: true })
}

function fileList(top: string): string {
  const paths = readdirSync(top, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(top, join(entry.parentPath, entry.name)).replaceAll('\\', '/'))
    // Maven leaves files such as .gitignore out of a jar, and the server needs none of them.
    .filter((path) => !/(?:^|\/)\./.test(path))
    .sort()
  const hash = createHash('sha256')
  const lines = paths.map((path) => {
    const content = readFileSync(join(top, path))
    const line = `${content.length} ${path}\n`
    hash.update(line).update(content)
    return line
  })
  return `${hash.digest('hex').slice(0, HASH_DIGITS)}\n${lines.join('')}`
}
