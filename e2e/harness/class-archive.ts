import { realpathSync } from 'node:fs'
import { join } from 'node:path'
import { isFullRun } from '@apogee/base/testing'
import { cached, cacheFolder, rocketmqJars, rocketmqVersions, rootFolder } from './builds.ts'
import { mustRun } from './processes.ts'

const ARCHIVE_TIMEOUT_MS = 300_000

/**
 * Returns the JVM options for a class data sharing archive of the current version's jars, which makes a start cheaper.
 * It has the classes that the JVM of `train` loads. The gate starts too few JVMs to repay the cost of building it.
 */
export async function archiveFlags(
  name: string,
  train: (flags: readonly string[]) => Promise<void>,
): Promise<string[]> {
  if (!isFullRun()) return []
  const jars = await rocketmqJars(rocketmqVersions.current)
  const folder = join(cacheFolder, 'peers', `${name}-archive`)
  const classList = join(folder, 'classes.txt')
  const archiveFlag = `-XX:SharedArchiveFile=${join(folder, 'classes.jsa')}`
  await cached(folder, [join(rootFolder, 'e2e', 'java', 'pom.xml')], async () => {
    await train([`-XX:DumpLoadedClassList=${classList}`])
    const args = ['-Xshare:dump', '-XX:+UseSerialGC', `-XX:SharedClassListFile=${classList}`]
    // The archive records this path, and checkouts can share their cache through a link.
    args.push(archiveFlag, '-cp', join(realpathSync(jars), '*'))
    await mustRun({ command: 'java', args, timeoutMs: ARCHIVE_TIMEOUT_MS })
  })
  return [archiveFlag]
}
