import { deepEqual, equal, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { PLATFORMS } from './archives/platforms.ts'
import { readWorkspaceManifest } from './build/workspace-exports.ts'

const root = join(import.meta.dirname, '..')

function matchesIn(path: string, pattern: RegExp): string[] {
  return [...readFileSync(join(root, path), 'utf8').matchAll(pattern)].map(([, found]) => found!)
}

test('the Maven artifacts and their users have the version of the package', () => {
  const { version } = readWorkspaceManifest(root, 'apogee')
  const projects = ['java', 'java/server', 'java/junit', 'examples/junit', 'e2e/junit/project']
  for (const path of [...projects.map((folder) => `${folder}/pom.xml`), 'docs/guide/junit.md']) {
    const versions = matchesIn(path, /apogee-\w+(?:<\/artifactId>\s*<version>|:)(\d[\w.-]*)/g)
    ok(versions.length > 0, path)
    for (const found of versions) equal(found, version, path)
  }
})

test('every platform has a server artifact, and a profile that selects it', () => {
  for (const path of ['java/server/pom.xml', 'java/junit/pom.xml'])
    deepEqual(matchesIn(path, /<classifier>(.*)</g).sort(), [...PLATFORMS.keys()].sort(), path)
})
