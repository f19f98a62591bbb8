// Runs `apogee cluster generate`. Nothing is written until every check has passed.
import { join, resolve } from 'node:path'
import type { CliIo } from '../../../cli/io.ts'
import type { OutputFlags } from '../../../cli/output/output-options.ts'
import { writeOutput } from '../../../cli/output/write-output.ts'
import { ClusterError } from '../cluster-error.ts'
import { type Change, changesOf, checksumOf } from './changes.ts'
import { clusterFiles } from './cluster-files.ts'
import { directoryOf, invalid } from './hosts.ts'
import { type Layout, layOut } from './layout.ts'
import { type GivenOptions, resolveOptions } from './options.ts'
import {
  type GeneratedCluster,
  readState,
  readText,
  writeState,
  writeText,
} from './output-directory.ts'
import { placeServers } from './placement.ts'
import { readInputs } from './read-inputs.ts'

export interface GenerateFlags extends GivenOptions, OutputFlags {
  readonly out: string
  readonly dryRun?: boolean
  readonly force?: boolean
}

const COLUMNS = [
  { key: 'change', title: 'CHANGE' },
  { key: 'file', title: 'FILE' },
  { key: 'settings', title: 'SETTINGS' },
]

export async function generateCluster(io: CliIo, flags: GenerateFlags): Promise<number> {
  const { dryRun = false, force = false, headers: _headers, out, output: _output, ...given } = flags
  if (out === '') throw invalid('--out must name a directory')
  const previous = readState(out)
  const options = resolveOptions(withAbsolutePaths(given), previous?.options ?? null)
  const placement = placeServers(options, previous?.placement ?? null)
  const layout = layOut(options, placement)
  const inputs = await readInputs(out, layout, previous?.options.secure === true)
  const secrets = [...inputs.secrets].map(([name, text]) => [`secrets/${name}`, text] as const)
  // The secrets are written first, so that a rerun after an interruption uses the same secrets.
  const files = new Map([...secrets, ...clusterFiles(layout, inputs)])
  const present = new Map<string, string>()
  for (const file of files.keys()) {
    const text = readText(join(out, file))
    if (text !== null) present.set(file, text)
  }
  const changes = changesOf(files, present, previous?.checksums ?? {})
  if (!force) refuseEdited(out, changes)
  const suffix = `.edited-${new Date(io.now()).toISOString().replaceAll(/[-:.]/g, '')}`
  if (!dryRun) {
    for (const { change, file } of changes) {
      if (change === 'replaced') writeText(out, file + suffix, present.get(file)!)
      if (change !== 'kept') writeText(out, file, files.get(file)!)
    }
    const checksums = Object.fromEntries([...files].map(([file, text]) => [file, checksumOf(text)]))
    writeState(out, { options, placement, checksums })
  }
  const notes = dryRun
    ? ['This was a dry run: nothing was written.']
    : nextSteps(out, layout, changes, suffix)
  const rows = changes.map((change) => ({ ...change }))
  const warnings = warningsOf(layout, previous)
  return await writeOutput(io, { kind: 'table', columns: COLUMNS, rows, notes, warnings }, flags)
}

/** A later run may have another working directory. */
function withAbsolutePaths(given: GivenOptions): GivenOptions {
  const result = { ...given }
  for (const key of ['tlsCert', 'tlsKey', 'tlsPeerCa'] as const) {
    if (given[key] !== undefined) result[key] = resolve(given[key])
  }
  return result
}

function refuseEdited(out: string, changes: readonly Change[]): void {
  const edited = changes
    .filter(({ change }) => change === 'replaced')
    .map(({ file }) => join(out, file))
  if (edited.length === 0) return
  throw new ClusterError(
    'CLUSTER_FILE_EDITED',
    `nothing was written, because edits would be lost in ${edited.join(', ')}`,
    { hint: 'add --force, which keeps a copy of each; --set keeps a broker setting in every run' },
  )
}

function nextSteps(
  out: string,
  layout: Layout,
  changes: readonly Change[],
  suffix: string,
): string[] {
  const written = changes.filter(({ change }) => change !== 'kept')
  if (written.length === 0) return ['Nothing has changed.']
  const directories = new Set(written.map(({ file }) => file.split('/')[0]))
  const hosts = layout.machines
    .map(({ host }) => host)
    .filter((host) => directories.has(directoryOf(host)))
  const hasCopies = written.some(({ change }) => change === 'replaced')
  return [
    ...(hasCopies ? [`Your edits are saved beside the replaced files, as *${suffix}.`] : []),
    ...(hosts.length > 0
      ? [`Follow ${join(out, 'README.md')} to install on ${hosts.join(', ')}.`]
      : []),
  ]
}

function warningsOf(
  { machines, options, sets, shape }: Layout,
  previous: GeneratedCluster | null,
): string[] {
  const warnings: string[] = []
  const idle = machines.filter(({ brokers }) => brokers.length === 0).map(({ host }) => host)
  if (idle.length > 0 && shape.mode !== 'single') {
    warnings.push(`only a NameServer runs on ${idle.join(', ')}; raise --masters to add brokers`)
  }
  if (previous === null) return warnings
  if (sets.length > previous.placement.primary.sets.length) {
    warnings.push(
      'after the installation, repeat `apogee topic create` to give a topic queues on the new masters; this remaps the keys of ordered messages',
    )
  }
  const before = previous.options
  if (options.secure !== before.secure || (options.tlsCert && !before.tlsCert)) {
    warnings.push(
      'servers and clients without the new access control or TLS will be rejected: stop all servers before you install, or follow the manual for a running cluster',
    )
  }
  return warnings
}
