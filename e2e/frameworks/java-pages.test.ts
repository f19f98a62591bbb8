// Runs the Java programs of the guide's message pages, with the quick start's pom.xml and default client settings.
import { equal, ok } from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { before, test } from 'node:test'
import { startCluster } from 'apogee'
import { readPage } from '../../scripts/snippets/extract.ts'
import { MESSAGE_PAGES } from '../../scripts/snippets/message-pages.ts'
import { type Reader, runStep } from '../../scripts/snippets/page.ts'
import { apogeeBin, copyJars, rootFolder } from '../harness/builds.ts'
import { QUICK_START } from '../harness/java.ts'
import { temporaryFolder } from '../harness/processes.ts'
import { OUTPUT_LIMIT_MS, Section } from './page-project.ts'

/** Class loading counts toward the 3 s timeout of the first send, so it must be fast on a busy machine. */
const JVM_FLAGS = [...QUICK_START, '-XX:TieredStopAtLevel=1']

const jars = temporaryFolder('page-jars')

before(async () => {
  const pom = join(jars, 'pom.xml')
  writeFileSync(pom, new Section('quick-start.md', 'Java').block('xml'))
  await copyJars(pom, jars)
})

function javaReader(nameserver: string): Reader {
  const folder = temporaryFolder('java-page')
  return {
    node: process.execPath,
    // The client writes its logs and broadcast offsets below the home directory.
    javaOptions: ['-cp', join(jars, '*'), `-Duser.home=${folder}`, ...JVM_FLAGS],
    apogee: apogeeBin,
    folder,
    nameserver,
    env: {},
    limitMs: OUTPUT_LIMIT_MS,
  }
}

for (const page of MESSAGE_PAGES) {
  test(`the Java programs of ${page} print the documented output`, async (t) => {
    const steps = readPage(page, readFileSync(join(rootFolder, page), 'utf8'), 'Java')
    const hasProgram = steps.some(({ kind }) => kind === 'program')
    ok(hasProgram, `${page} has no Java program`)

    const cluster = await startCluster()
    t.after(() => cluster.close())
    const reader = javaReader(cluster.nameservers[0]!)
    for (const step of steps) {
      const problem = await runStep(reader, step)
      equal(problem, null, `${page}:${step.line} ${problem}`)
    }
  })
}
