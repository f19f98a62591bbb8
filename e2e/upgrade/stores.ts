// Packs and unpacks the fixtures: folders that users of earlier versions have. Each has an archive and a manifest,
// named after the commit that has written it.

import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { apogeeBin, rootFolder } from '../harness/builds.ts'
import { mustRun, RunningProcess } from '../harness/processes.ts'
import type { Fact } from './facts.ts'

/** Everything that the test must find in a store. */
export interface Manifest {
  messages: Fact[]
  /** The messages of `orders` that the group `readers` had not consumed yet. */
  unread?: string[]
}

/** Groups and their topics, whose retry topics have the same name in the form `%RETRY%group_topic`. */
export const OVERLAPPING = [
  { group: 'shop', topic: 'order_paid' },
  { group: 'shop_order', topic: 'paid' },
] as const

export const fixtures: string = join(import.meta.dirname, 'fixtures')

/** Names of all fixtures, by the commit that has written them. The tests fail when one is missing. */
export const FIXTURES: Readonly<Record<string, readonly string[]>> = {
  '1791811': ['group'],
  '233600f': ['cluster', 'embedded', 'group', 'killed', 'secured', 'single'],
  '2d8f792': ['incident', 'secured'],
  '367be4b': ['secured'],
  '421effd': ['waiting'],
  '42b300d': ['backup', 'witness'],
  '4498463': ['retries'],
  '59bcc0e': ['group'],
  '685d4bf': ['group'],
  '7017947': ['site-backup', 'variants'],
  '7ef1592': ['group', 'waiting'],
  '9d76c82': ['cluster', 'embedded', 'killed', 'single'],
  '21e1877': [
    'backup',
    'cluster',
    'conversion',
    'embedded',
    'group',
    'killed',
    'single',
    'witness',
  ],
  '6995a3f': ['rehearsal'],
  d43db7f: ['backup', 'cluster', 'embedded', 'group', 'killed', 'single'],
  a7e5346: ['standby', 'switched', 'unmounted'],
  '62881cf': ['standby', 'switched'],
  b948894: ['group'],
  e4b3534: ['backup'],
  f225b92: ['operated', 'retries'],
  '46e33ef': ['unmounted'],
  '99be985': ['unmounted'],
  '8e99dc5': ['group'],
  e187f9f: ['founding', 'repaired', 'standby', 'switched'],
}

/** Settings that keep all messages for a hundred years, because a fixture can be opened at any date. */
export const KEEP: Readonly<Record<string, string>> = {
  fileReservedTime: '876000',
  mappedFileSizeCommitLog: '1048576',
  mappedFileSizeConsumeQueue: '20000',
  maxHashSlotNum: '1000',
  maxIndexNum: '4000',
}

export const confText = (keys: Readonly<Record<string, string>>): string =>
  Object.entries(keys)
    .map(([key, value]) => `${key}=${value}\n`)
    .join('')

/** The files of a cluster contain its path and ports. In the archive, these words replace them. */
const FOLDER = '@FOLDER@'
const port = (place: number): string => `@PORT+${place}@`
/** How many adjacent ports such a cluster can use. */
const PORTS = 100

export function forget(folder: string, basePort: number): void {
  rewrite(folder, (text) => {
    let plain = text.replaceAll(folder, FOLDER)
    for (let place = 0; place < PORTS; place++) {
      plain = plain.replaceAll(String(basePort + place), port(place))
    }
    return plain
  })
}

export function settle(folder: string, basePort: number): void {
  rewrite(folder, (text) => {
    let own = text.replaceAll(FOLDER, folder)
    for (let place = PORTS - 1; place >= 0; place--) {
      own = own.replaceAll(port(place), String(basePort + place))
    }
    return own
  })
}

function rewrite(folder: string, change: (text: string) => string): void {
  const names = readdirSync(folder, { recursive: true, encoding: 'utf8' })
  for (const name of names.filter((one) => one.endsWith('.conf'))) {
    const path = join(folder, name)
    writeFileSync(path, change(readFileSync(path, 'utf8')))
  }
}

export async function unpack(archive: string, into: string): Promise<void> {
  await mustRun({ command: 'tar', args: ['-xzf', archive, '-C', into], timeoutMs: 60_000 })
}

/** The arguments that start a broker with the store and the broker.conf of its folder, on free ports. */
export const START: readonly string[] =
  'start -c broker.conf --store store --port 0 --namesrv-port 0'.split(' ')

export function programOf(project: string): string {
  return project === rootFolder ? apogeeBin : join(project, 'packages/apogee/bin/apogee.js')
}

/** Runs `apogee WORDS …` of the checkout at `project`, and returns its output. */
export function command(project: string, nameservers: string, words: string): Promise<string> {
  const bin = programOf(project)
  const args = [bin, ...words.split(' '), '-n', nameservers]
  return mustRun({ command: process.execPath, args, timeoutMs: 60_000 })
}

/** Runs a command that needs no server in `dir`, and returns its output. */
export function offlineCommand(project: string, dir: string, words: string): Promise<string> {
  const args = [programOf(project), ...words.split(' ')]
  return mustRun({ command: process.execPath, args, cwd: dir, timeoutMs: 60_000 })
}

interface Ports {
  namesrv: number
  broker: number
}

/** Starts `apogee WORDS …` of the checkout at `project`, and waits until it is ready. */
export async function serve(
  project: string,
  words: readonly string[],
  dir: string,
): Promise<{ running: RunningProcess; ports: Ports }> {
  const portsFile = join(dir, 'ports.json')
  const running = new RunningProcess({
    name: `apogee ${words[0]}`,
    command: process.execPath,
    args: [programOf(project), ...words, '--ports-file', portsFile],
    cwd: dir,
    logFile: join(dir, 'apogee.out'),
  })
  await running.waitForLine(/boot success/, 30_000)
  return { running, ports: JSON.parse(readFileSync(portsFile, 'utf8')) as Ports }
}
