// Writes the files that the Dockerfile adds to its base image: `node scripts/image.ts FOLDER`. It needs root, because
// some files belong to the user of the image.
import {
  chmodSync,
  chownSync,
  cpSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { makeReadable, writeInstalledProgram } from './build/installed-program.ts'

const USER_ID = 3000
const MODULES = '/usr/local/lib/node_modules'
const HOME = '/home/rocketmq'
/** ROCKETMQ_VERSION of the Dockerfile. */
const VERSION = '5.5.0'
/** Set-ups name the home of the RocketMQ that they were written for. Each release of these lines gets a link. */
const LINES = '4.3 4.4 4.5 4.6 4.7 4.8 4.9 5.0 5.1 5.2 5.3 5.4 5.5'.split(' ')
const PATCHES = 10

const root = join(import.meta.dirname, '..')
const sources = join(root, 'deploy', 'image')
const [target] = process.argv.slice(2)
if (target === undefined) throw new Error('usage: node scripts/image.ts FOLDER')
const inImage = (...path: string[]): string => join(target, ...path)

await writeProgram()
makeReadable(target)
writeHome()
writeAccount('passwd', `rocketmq:x:${USER_ID}:${USER_ID}::${HOME}:/bin/bash`)
writeAccount('group', `rocketmq:x:${USER_ID}:`)

async function writeProgram(): Promise<void> {
  await writeInstalledProgram(root, inImage(MODULES))
  mkdirSync(inImage('/usr/local/bin'), { recursive: true })
  symlinkSync(`${MODULES}/apogee/bin/apogee.js`, inImage('/usr/local/bin/apogee'))
  for (const name of ['common.sh', 'install-tools.sh'])
    cpSync(join(sources, name), inImage('/usr/local/lib/apogee', name))
}

function writeHome(): void {
  const home = inImage(HOME, `rocketmq-${VERSION}`)
  const [bin, conf] = [join(home, 'bin'), join(home, 'conf')]
  cpSync(join(sources, 'bin'), bin, { recursive: true })
  cpSync(join(sources, 'conf'), conf, { recursive: true })
  // Set-ups edit the heap size in these files or mount their own over them, so they must not be links.
  for (const name of ['runbroker.sh', 'runserver.sh'])
    cpSync(join(bin, 'tools.sh'), join(bin, name))
  for (const name of readdirSync(bin)) giveToUser(join(bin, name), 0o755)
  // Set-ups write their configuration into these folders before they start a server.
  for (const folder of [inImage(HOME), home, bin, conf]) giveToUser(folder, 0o775)
  for (const entry of readdirSync(conf, { recursive: true, withFileTypes: true }))
    giveToUser(join(entry.parentPath, entry.name), entry.isDirectory() ? 0o775 : 0o664)
  // A new volume takes the mode of its folder in the image, and must serve every user id.
  for (const name of ['store', 'logs']) {
    mkdirSync(inImage(HOME, name))
    giveToUser(inImage(HOME, name), 0o777)
  }
  for (const line of LINES) {
    for (let patch = 0; patch < PATCHES; patch++) {
      const link = inImage(HOME, `rocketmq-${line}.${patch}`)
      if (link !== home) symlinkSync(`rocketmq-${VERSION}`, link)
    }
  }
}

/** The group is 0, because platforms that choose a random user id put that user into it. */
function giveToUser(path: string, mode: number): void {
  chownSync(path, USER_ID, 0)
  chmodSync(path, mode)
}

/** Adds a line to a file of /etc. This script runs on the base image, so its own file is that of the base. */
function writeAccount(name: string, line: string): void {
  mkdirSync(inImage('etc'), { recursive: true })
  writeFileSync(inImage('etc', name), `${readFileSync(`/etc/${name}`, 'utf8')}${line}\n`)
}
