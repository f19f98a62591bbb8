// Runs the Spring Boot and Go programs of the message pages in the quick start's projects, with default client settings.
import { equal, match, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterEach, test } from 'node:test'
import { startCluster } from 'apogee'
import { printsOf, readPage } from '../../scripts/snippets/extract.ts'
import { MESSAGE_PAGES } from '../../scripts/snippets/message-pages.ts'
import { runStep } from '../../scripts/snippets/page.ts'
import { apogeeBin, rootFolder } from '../harness/builds.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { OUTPUT_LIMIT_MS, PageProject, Section } from './page-project.ts'

const MAIN_FILES = { 'Spring Boot': 'src/main/java/example/Orders.java', Go: 'main.go' }
const CONSUMES = /@RocketMQMessageListener|NewPushConsumer/

/** Leaves a consumer running, because later commands of the page can depend on its retries. */
async function runInProject(
  client: keyof typeof MAIN_FILES,
  code: string,
  nameserver: string,
): Promise<void> {
  const section = new Section('quick-start.md', client)
  const project = new PageProject(nameserver)
  project.save(section.files().set(MAIN_FILES[client], code))
  const application = await project.buildAndStart(section.block('sh'))

  const prints = printsOf(code).map((text) => text.replaceAll(/\W/g, '\\$&'))
  ok(prints.length > 0, 'the page shows no output')
  const lines: string[] = []
  application.onLine((line) => lines.push(line))
  for (const text of prints) await application.waitForLine(new RegExp(text), OUTPUT_LIMIT_MS)
  match(lines.join('\n'), new RegExp(prints.join('.*'), 's'))
  if (CONSUMES.test(code)) return
  await until('the application exits', OUTPUT_LIMIT_MS, () => !application.running)
  equal((await application.exited).code, 0)
}

afterEach(endAllProcesses)

for (const client of ['Spring Boot', 'Go'] as const) {
  for (const page of MESSAGE_PAGES) {
    test(`the ${client} programs of ${page} print the documented output`, async (t) => {
      const steps = readPage(page, readFileSync(join(rootFolder, page), 'utf8'), client)
      const hasProgram = steps.some(({ kind }) => kind === 'program')
      ok(hasProgram, `${page} has no ${client} program`)

      const cluster = await startCluster()
      t.after(() => cluster.close())
      const nameserver = cluster.nameservers[0]!
      const reader = {
        node: process.execPath,
        apogee: apogeeBin,
        folder: temporaryFolder('page-commands'),
        nameserver,
        env: {},
        limitMs: OUTPUT_LIMIT_MS,
      }
      for (const step of steps) {
        if (step.kind === 'program') await runInProject(client, step.code, nameserver)
        else if (step.commands.some(({ text }) => text.includes('%DLQ%'))) {
          // The dead-letter topic exists only after the last retry.
          const succeeds = async (): Promise<boolean> => (await runStep(reader, step)) === null
          await until(`${page}:${step.line} prints the dead letter`, OUTPUT_LIMIT_MS, succeeds)
        } else equal(await runStep(reader, step), null)
      }
    })
  }
}
