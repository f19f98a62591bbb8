import { silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import type { ConfigProblem } from '@apogee/remoting'
import { indexFileSize, readOnlyDisk, storedFileSizes } from '@apogee/store'
import type { BrokerConfig } from '../config/broker-config.ts'
import type { SizeKey } from '../config/volume-size.ts'
import { loadFileSizes } from '../persist/file-sizes.ts'

/** Predicts the file size errors of a start, without opening the store. Applies config/fileSizes.json to `config`. */
export function fileSizeProblems(
  config: BrokerConfig,
  env: Pick<Env, 'clock' | 'disk'>,
): ConfigProblem[] {
  const { storePathCommitLog, storePathRootDir: root } = config.values
  const disk = readOnlyDisk(env.disk)
  try {
    loadFileSizes(config, { clock: env.clock, disk, log: silentLogger })
    return mismatches(config, storedFileSizes(disk, root, storePathCommitLog))
  } catch (error) {
    const message = `the file sizes could not be checked: ${(error as Error).message}`
    return [
      {
        code: 'STORE_NOT_CHECKED',
        severity: 'warning',
        key: 'storePathRootDir',
        value: root,
        message,
      },
    ]
  }
}

function mismatches(
  { values }: BrokerConfig,
  found: ReturnType<typeof storedFileSizes>,
): ConfigProblem[] {
  const problems: ConfigProblem[] = []
  const add = (
    key: SizeKey,
    message: string,
    severity: ConfigProblem['severity'] = 'error',
  ): number =>
    problems.push({
      code: 'STORE_CONFIG_MISMATCH',
      severity,
      key,
      value: String(values[key]),
      message,
    })
  for (const [key, size] of [
    ['mappedFileSizeCommitLog', found.commitLog],
    ['mappedFileSizeConsumeQueue', found.consumeQueue],
  ] as const) {
    if (size !== null && size !== values[key])
      add(
        key,
        `the store ${values.storePathRootDir} has files of ${size} bytes: set ${key}=${size}`,
      )
  }
  const expected = indexFileSize({ slots: values.maxHashSlotNum, entries: values.maxIndexNum })
  if (found.index !== null && found.index !== expected) {
    const message = `the index files have ${found.index} bytes, but maxHashSlotNum and maxIndexNum require ${expected}: restore both settings, or remove the index directory to rebuild it`
    // A start rebuilds smaller files by itself.
    add('maxIndexNum', message, found.index > expected ? 'error' : 'warning')
  }
  return problems
}
