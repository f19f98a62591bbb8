// Renders all files of a generated cluster. It performs no I/O.
import { shellWord } from '@apogee/base'
import { backedUpOn, backupFiles } from './backup-files.ts'
import { directoryOf } from './hosts.ts'
import { keepalivedFiles } from './keepalived-files.ts'
import type { Layout, Machine } from './layout.ts'
import { type MachineFile, SECRETS_DIR, type Shipped, TLS_DIR } from './machine-file.ts'
import { page } from './page.ts'
import { serverFiles } from './server-files.ts'

/** Texts by file name or by relative path. */
export type Texts = ReadonlyMap<string, string>

export interface Inputs {
  readonly shipped: Shipped
  /** The secrets of access control; empty without it. */
  readonly secrets: Texts
  /** The certificate, key and CA file of each host; empty without TLS. */
  readonly certificates: ReadonlyMap<string, Texts>
}

const PLACEHOLDER = '# MACHINE'

/** Returns the files by their paths in the output directory. */
export function clusterFiles(layout: Layout, inputs: Inputs): Texts {
  return new Map([
    ['README.md', page(layout)],
    ...layout.machines.flatMap((machine) => machineFiles(layout, machine, inputs)),
  ])
}

function machineFiles(layout: Layout, machine: Machine, inputs: Inputs): [string, string][] {
  const { certificates, secrets, shipped } = inputs
  const servers = serverFiles(layout, machine, shipped)
  const parts = [
    servers,
    keepalivedFiles(layout, machine, shipped),
    backupFiles(layout, machine, shipped),
  ]
  const shared = (directory: string, texts: Texts = new Map()): MachineFile[] =>
    [...texts].map(([name, text]) => ({
      path: `${directory}/${name}`,
      text,
      readers: servers.units,
    }))
  const files = [
    ...shared(SECRETS_DIR, secrets),
    ...shared(TLS_DIR, certificates.get(machine.host)),
    ...parts.flatMap((part) => part.files),
  ]
  const script = installScript(
    layout,
    machine,
    files,
    parts.flatMap(({ units }) => units),
  )
  const directory = directoryOf(machine.host)
  return [
    [`${directory}/install.sh`, shipped('generate/install.sh').replace(PLACEHOLDER, () => script)],
    ...files.map(({ path, text }): [string, string] => [directory + path, text]),
  ]
}

/** Returns the variables at the top of the install script. */
function installScript(
  layout: Layout,
  machine: Machine,
  files: readonly MachineFile[],
  units: readonly string[],
): string {
  const addresses = machine.brokers.flatMap(({ broker, virtualAddress }) =>
    virtualAddress === null ? [] : [`${broker.brokerName}=${virtualAddress}`],
  )
  const backups = backedUpOn(layout, machine).map((name) => `${layout.options.backupDir}/${name}`)
  const lines = files.map(({ path, readers }) => [path.slice(1), ...readers].join(' '))
  return [
    `host=${shellWord(machine.host)}`,
    `units=${shellWord(units.join(' '))}`,
    `virtual_addresses=${shellWord(addresses.join(' '))}`,
    `backup_directories=${shellWord(backups.join(' '))}`,
    '# Each line has a file, and the units that read it.',
    `files=${shellWord(lines.join('\n'))}`,
  ].join('\n')
}
