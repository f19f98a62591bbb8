// Builds and runs the programs of docs/guide/quick-start.md and docs/guide/idempotent-consumers.md.
import { match, ok } from 'node:assert/strict'
import { afterEach, test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { endAllProcesses, temporaryFolder } from '../harness/processes.ts'
import { Proxies } from '../harness/proxies.ts'
import { until } from '../harness/until.ts'
import { OUTPUT_LIMIT_MS, PageProject, Section } from './page-project.ts'

const quickStart = (heading: string): Section => new Section('quick-start.md', heading)
const createTopic = quickStart('Quick start').block('sh')
const credentials = quickStart('Credentials')

/** The section "Credentials" has a block in each `language`, which replaces `place` in `file`. */
const EXAMPLES = [
  {
    heading: 'Java',
    language: 'java',
    file: 'Orders.java',
    place: /var producer .*\n.*var consumer .*\n/,
  },
  {
    heading: 'Spring Boot',
    language: 'properties',
    file: 'src/main/resources/application.properties',
    place: /$/,
  },
  { heading: 'Go', language: 'go', file: 'main.go', place: /credentials := .*\n/ },
]

function edit(files: Map<string, string>, name: string, place: RegExp, text: string): void {
  const code = files.get(name) ?? ''
  match(code, place)
  files.set(
    name,
    code.replace(place, () => text),
  )
}

afterEach(endAllProcesses)

for (const { heading, language, file, place } of EXAMPLES) {
  const section = quickStart(heading)

  test(`${heading}: sends, consumes, and exits on Ctrl-C`, async () => {
    const project = await PageProject.start()
    await project.run(createTopic)
    project.save(section.files())
    const application = await project.launch(section.block('sh'))
    void application.interrupt()
    await until('the application exits', OUTPUT_LIMIT_MS, () => !application.running)
  })

  test(`${heading}: sends and consumes with credentials`, async () => {
    const project = await PageProject.start(['--secure'])
    await project.run(createTopic)
    const granted = await project.run(`${credentials.block('sh').trim()} -o json`)
    const { password } = JSON.parse(granted) as { password?: string }
    ok(password !== undefined, `no password in: ${granted}`)
    const files = section.files()
    edit(files, file, place, credentials.block(language))
    project.save(files)
    await project.launch(section.block('sh'), { MQ_SECRET: password })
  })
}

test('Spring Boot: sends and consumes through proxies in front of two masters', async () => {
  const dir = temporaryFolder('spring-proxies')
  const cluster = await Cluster.start({ dir, topology: 'masters', masters: 2 })
  const proxies = await Proxies.start({ dir, namesrvAddr: cluster.namesrvAddr })
  await cluster.createTopic('orders', 4)
  const section = quickStart('Spring Boot')
  const project = new PageProject(proxies.address)
  project.save(section.files())
  await project.launch(section.block('sh'))
  await proxies.assertNothingRefused()
})

test('the idempotent consumer applies a duplicate once, and retries a failed update', async () => {
  const section = new Section('idempotent-consumers.md', 'Example')
  const files = new Map([...quickStart('Java').files(), ...section.files()])
  edit(files, 'pom.xml', /(?=<\/dependencies>)/, section.block('xml'))
  const project = await PageProject.start()
  project.save(files)
  const consumer = await project.launch(section.block('sh'))

  // The balance cannot be negative, so this refund would succeed only if the payment of 100 had been credited twice.
  await project.run('apogee send payments --key refund-1 -- -150')
  await consumer.waitForLine(/^will retry: Check constraint/, OUTPUT_LIMIT_MS)
  // If the refund's key had survived the rollback, its redelivery would be skipped as a duplicate.
  await project.run('apogee send payments 50 --key payment-18')
  await consumer.waitForLine(/^credited refund-1$/, OUTPUT_LIMIT_MS)
})
