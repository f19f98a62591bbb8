// Runs everything that the README, the guide and docs/guide/testing.md tell their readers to run, and all examples.
import { deepEqual, equal } from 'node:assert/strict'
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { type Cluster, startCluster } from 'apogee'
import { type Program, readPage } from '../../scripts/snippets/extract.ts'
import { MESSAGE_PAGES } from '../../scripts/snippets/message-pages.ts'
import { type Mutant, mutantsOf } from '../../scripts/snippets/mutants.ts'
import { programFile, type Reader, runPageProgram, runStep } from '../../scripts/snippets/page.ts'
import { programFolder, typeErrors } from '../../scripts/snippets/place.ts'
import { problemOf, type RunOptions, runProgram } from '../../scripts/snippets/run.ts'

const root = join(import.meta.dirname, '../..')
const guide = join(root, 'docs/guide/nodejs')
const PAGES = [
  'README.md',
  ...readdirSync(guide).map((name) => join('docs/guide/nodejs', name)),
  ...MESSAGE_PAGES,
  'docs/guide/topologies.md',
  'docs/guide/testing.md',
  'scripts/build/readme/apogee.md',
  'scripts/build/readme/client.md',
]
/** A program connects, works and ends within a second, but a busy machine takes longer. */
const LIMIT_MS = 30_000
const MUTANT_LIMIT_MS = 8000
/** Programs with a removed line that run at once. Most of them wait for something that never comes. */
const MUTANTS_AT_ONCE = 8

const EXAMPLES: readonly (Pick<RunOptions, 'signal'> & { file: string; prints: string[] })[] = [
  {
    file: './examples/orders/main.ts',
    prints: ['2 orders shipped, 2 in the database'],
  },
  {
    file: './examples/workflow/main.ts',
    prints: [
      'A: created → paid → packed → shipped',
      'B: created → paid → packed → shipped',
      'D: created → paid → packed → shipped',
    ],
  },
  {
    file: './examples/worker/main.ts',
    prints: ['done: https://busy.example.com (attempt 2)', 'SIGTERM: finishing', 'stopped'],
    signal: { name: 'SIGTERM', after: ['(attempt 2)'] },
  },
]

const steps = new Map(
  PAGES.map((page) => [page, readPage(page, readFileSync(join(root, page), 'utf8'))]),
)
const programs = [...steps.values()]
  .flat()
  .filter((step): step is Program => step.kind === 'program')
const folder = programFolder(root)
after(() => rmSync(folder, { recursive: true, force: true }))

// All programs share the compiled code of the packages.
const NODE_COMPILE_CACHE = join(root, 'node_modules', '.cache', 'apogee-pages')
mkdirSync(NODE_COMPILE_CACHE, { recursive: true })

/** A reader who has just started a broker with its default settings. */
function readerOf(cluster: Cluster, limitMs = LIMIT_MS): Reader {
  return {
    node: process.execPath,
    apogee: join(root, 'packages', 'apogee', 'bin', 'apogee.js'),
    folder,
    nameserver: cluster.nameservers[0]!,
    env: { NODE_COMPILE_CACHE },
    limitMs,
  }
}

for (const [page, pageSteps] of steps) {
  if (pageSteps.length === 0) continue
  describe(page, () => {
    let cluster: Cluster
    before(async () => {
      cluster = await startCluster()
    })
    after(() => cluster.close())
    let problem: string | null = null
    for (const step of pageSteps) {
      test(`${page}:${step.line}`, async (t) => {
        // The next steps may read messages that this one should have sent.
        if (problem !== null) return t.skip('what comes before it on the page has failed')
        problem = await runStep(readerOf(cluster), step)
        equal(problem, null)
      })
    }
  })
}

describe('programs of the pages', () => {
  const mutants = programs.flatMap((step) => mutantsOf(step))
  const fileOf = (index: number): string =>
    join(folder, `without-${index}.${mutants[index]!.step.extension}`)
  let errors: Map<string, string>
  before(() => {
    for (const step of programs) writeFileSync(programFile(folder, step), step.code)
    for (const [index, { code }] of mutants.entries()) writeFileSync(fileOf(index), code)
    const files = [
      ...programs.map((step) => programFile(folder, step)),
      ...mutants.map((_, index) => fileOf(index)),
    ]
    errors = typeErrors(root, folder, files)
  })

  test('compile, and have no syntax that Node 22 lacks', () => {
    deepEqual(
      programs.flatMap((step) => errors.get(programFile(folder, step)) ?? []),
      [],
    )
    const using = programs.filter(({ code }) => /\busing \w+ =/.test(code))
    deepEqual(
      using.map(({ page, line }) => `${page}:${line}`),
      [],
    )
  })

  test('fail when a line that readers see is taken out', async (t) => {
    // The compiler finds most removed lines, and missing output shows others.
    const silent = mutants.filter(
      ({ without }, index) => !errors.has(fileOf(index)) && !without.includes('// →'),
    )
    t.diagnostic(`${silent.length} of ${mutants.length} must be run`)
    const useless: string[] = []
    const runInTurn = async (): Promise<void> => {
      for (let mutant = silent.pop(); mutant !== undefined; mutant = silent.pop()) {
        const { step, without } = mutant
        if (!(await fails(mutant))) useless.push(`${step.page}:${step.line} without ${without}`)
      }
    }
    await Promise.all(Array.from({ length: MUTANTS_AT_ONCE }, runInTurn))
    deepEqual(useless, [])
  })
})

async function fails({ step, code }: Mutant): Promise<boolean> {
  const cluster = await startCluster()
  try {
    // A program that does not send messages reads those that earlier steps of the page have sent.
    const all = steps.get(step.page)!
    const isAlone = /\.send|startCluster/.test(step.code)
    for (const earlier of isAlone ? [] : all.slice(0, all.indexOf(step))) {
      equal(await runStep(readerOf(cluster), earlier), null)
    }
    return (await runPageProgram(readerOf(cluster, MUTANT_LIMIT_MS), step, code)) !== null
  } finally {
    await cluster.close()
  }
}

describe('examples', () => {
  let cluster: Cluster
  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster.close())

  test('all examples compile', () => {
    const files = EXAMPLES.map(({ file }) => join(root, file))
    // The sources of apogee compile only with noImplicitAny, which is off here.
    const errors = typeErrors(root, folder, files)
    for (const file of files) equal(errors.get(file), undefined)
  })

  for (const { file, prints, signal } of EXAMPLES) {
    test(file, async () => {
      const result = await runProgram({
        command: [process.execPath, join(root, file)],
        env: { NODE_COMPILE_CACHE, NAMESRV_ADDR: cluster.nameservers.join(';') },
        limitMs: LIMIT_MS,
        ...(signal === undefined ? {} : { signal }),
      })
      // The handlers of these examples fail on purpose, and the client logs that.
      equal(problemOf(result, prints, { mayWarn: true }), null)
    })
  }
})
