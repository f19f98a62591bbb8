import { silentLogger } from '@apogee/base'
import { ExitCode } from '../cli/exit-codes.ts'
import type { FileRole } from '../config/file-role.ts'
import {
  formatProblem,
  isFatal,
  type Origin,
  type PlacedProblem,
} from '../config/placed-problem.ts'
import { logUnusedVariables } from '../config/unused-variables.ts'
import { type TlsFlags, tlsSettings } from '../tls/tls-settings.ts'

/**
 * The keys that `-m` prints: those that Apache marks as important (Java: ImportantField) and that have an effect in
 * Apogee.
 */
const IMPORTANT: ReadonlySet<string> = new Set([
  'namesrvAddr',
  'listenPort',
  'bindAddress',
  'brokerIP1',
  'brokerName',
  'brokerClusterName',
  'brokerId',
  'autoCreateTopicEnable',
  'autoCreateSubscriptionGroup',
  'msgTraceTopicName',
  'traceTopicEnable',
  'rejectTransactionMessage',
  'storePathRootDir',
  'storePathCommitLog',
  'kvConfigPath',
  'configStorePath',
  'flushIntervalCommitLog',
  'deleteWhen',
  'fileReservedTime',
  'maxTransferBytesOnMessageInMemory',
  'maxTransferCountOnMessageInMemory',
  'maxTransferBytesOnMessageInDisk',
  'maxTransferCountOnMessageInDisk',
  'messageIndexEnable',
  'brokerRole',
  'flushDiskType',
  'cleanFileForciblyEnable',
])

export interface PrintOptions {
  /** Whether to print only the important keys. */
  important: boolean
  /** Whether to print JSON, with the origin of each value. */
  json: boolean
}

/** The values that a server would start with. */
export interface ShownConfig {
  readonly values: ReadonlyMap<string, string>
  readonly origins: ReadonlyMap<string, Origin>
}

/** Prints a configuration, and reports its problems on standard error. Sets the exit code if a start would fail. */
export async function printConfig(
  role: FileRole,
  { origins, problems, values }: ShownConfig & { readonly problems: readonly PlacedProblem[] },
  flags: TlsFlags & { readonly strict: boolean },
  options: PrintOptions,
): Promise<void> {
  const used = new Map(origins)
  for (const { code, key, value } of problems) {
    // The default has replaced an invalid value.
    if (code === 'CONFIG_BAD_VALUE' && values.get(key) !== value) used.delete(key)
  }
  printValues(values, used, options)
  const all = [
    ...problems,
    ...tlsSettings(flags, process.env).problems,
    ...(await logUnusedVariables(process.env, role, silentLogger)),
  ]
  for (const problem of all) {
    if (problem.severity !== 'info') process.stderr.write(`${formatProblem(problem)}\n`)
  }
  if (isFatal(all, flags.strict)) process.exitCode = ExitCode.CONFIG
}

/** Prints keys and values, sorted by key: as `key=value` lines, or as JSON with the origin of each value. */
function printValues(
  values: ReadonlyMap<string, string>,
  origins: ReadonlyMap<string, Origin>,
  options: PrintOptions,
): void {
  const all = [...values]
    .filter(([key]) => !options.important || IMPORTANT.has(key))
    .sort(([a], [b]) => (a < b ? -1 : 1))
  if (!options.json) {
    process.stdout.write(`${all.map(([key, value]) => `${key}=${value}`).join('\n')}\n`)
    return
  }
  const described = all.map(([key, value]) => [
    key,
    { value, from: origins.get(key)?.name ?? 'default' },
  ])
  process.stdout.write(`${JSON.stringify(Object.fromEntries(described), null, 2)}\n`)
}
