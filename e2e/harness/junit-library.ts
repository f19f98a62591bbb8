import { join } from 'node:path'
import { THIS_PLATFORM } from '../../scripts/build/java-servers.ts'
import { readWorkspaceManifest } from '../../scripts/build/workspace-exports.ts'
import { rootFolder } from './builds.ts'
import { mustRun } from './processes.ts'

const BUILD_TIMEOUT_MS = 600_000

/** Installs the JUnit library and its server into the local Maven repository, as the manual says. Returns their jars. */
export async function installJunitLibrary(): Promise<string[]> {
  const place = { cwd: rootFolder, timeoutMs: BUILD_TIMEOUT_MS }
  await mustRun({ command: 'npm', args: ['run', 'build:java'], ...place })
  await mustRun({ command: 'mvn', args: ['-q', '-B', '-f', 'java', 'install'], ...place })
  const { version } = readWorkspaceManifest(rootFolder, 'apogee')
  return [
    join(rootFolder, `java/junit/target/apogee-junit-${version}.jar`),
    join(rootFolder, `java/server/target/apogee-server-${version}-${THIS_PLATFORM}.jar`),
  ]
}
