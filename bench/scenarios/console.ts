// Measures the web console of the published package in a real Chromium: its lists at 1,000 topics and 2,300 groups, its
// live tail, and what it costs the broker before and after the first visit.
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { Scene } from '../../e2e/browser/clusters.ts'
import { createMany } from '../../e2e/browser/many.ts'
import { startChromium, Visitor } from '../../e2e/browser/visitor.ts'
import { callConsole } from '../../e2e/harness/console.ts'
import { freePorts, RunningProcess } from '../../e2e/harness/processes.ts'
import { publishedEntry } from '../clients/run-client.ts'
import type { SendReport } from '../load/send-load.ts'
import { processUsage } from '../measure/process-usage.ts'
import { type Goal, rowOf, type Samples } from '../report/result.ts'
import { type BenchOptions, ONLY_APOGEE, type Outcome, runLoad, type Scenario } from './scenario.ts'

const TAIL_RATE = 20_000
const TAIL_SECONDS = 6
const PROBE_RATE = 1000
const START_LIMIT_MS = 60_000
/** The address of each list, and a text that shows when its rows have their figures. */
const LISTS = {
  groups: ['groups', 'group-1234'],
  topics: ['topics', '1–25 of 1,00'],
  connections: ['connections', 'No producer is connected.'],
  messages: ['messages?topic=topic-234', '4 found among all 4.'],
} as const
/** Notes the longest time between two frames of the page. */
const WATCH_FRAMES = `window.longestMs = 0; let last = performance.now()
  const frame = () => { longestMs = Math.max(longestMs, performance.now() - last); last = performance.now(); requestAnimationFrame(frame) }
  requestAnimationFrame(frame)`

interface Server {
  running: RunningProcess
  pid: number
  port: number
  namesrvPort: number
  httpPort: number
  readyMs: number
}

async function start(launcher: string, mode: string, options: BenchOptions): Promise<Server> {
  const first = await freePorts(6)
  const [port, namesrvPort, httpPort] = [first + 2, first + 4, first + 5]
  const flags = {
    port,
    'namesrv-port': namesrvPort,
    'http-port': httpPort,
    'console-mode': mode,
    store: join(options.folder, `console-${Date.now()}`),
    set: 'grpcServerPort=-1',
  }
  const words = Object.entries(flags).flatMap(([name, value]) => [`--${name}`, String(value)])
  const startedMs = performance.now()
  const running = new RunningProcess({
    name: 'apogee start',
    command: process.execPath,
    args: [launcher, 'start', ...words],
    logFile: join(options.folder, 'console.log'),
  })
  await running.waitForLine(/boot success/, START_LIMIT_MS)
  const readyMs = performance.now() - startedMs
  return { running, pid: running.pid, port, namesrvPort, httpPort, readyMs }
}

async function measureStarts(
  launcher: string,
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  for (let round = 0; round < 3 * options.rounds; round++) {
    for (const mode of ['OFF', 'ON']) {
      const { httpPort, pid, readyMs, running } = await start(launcher, mode, options)
      samples.add('apogee', mode, round, { readyMs, rssMiB: processUsage(pid).rssMiB })
      if (mode === 'ON') {
        await callConsole(`http://127.0.0.1:${httpPort}`, 'history.cluster', {})
        samples.add('apogee', 'visited', round, { rssMiB: processUsage(pid).rssMiB })
      }
      await running.stop()
    }
  }
}

/**
 * Returns the seconds until a list shows: in a new tab with an empty cache, and from another page of the console. The page
 * takes the times itself, because the driver polls only every half second.
 */
async function openList(
  browser: Browser,
  url: string,
  view: string,
  text: string,
): Promise<Record<string, number>> {
  const { page } = await Visitor.arrive(browser, 'about:blank')
  await page.addInitScript(`window.shown = () => new Promise((resolve) => {
    const check = () => document.body?.textContent.includes(${JSON.stringify(text)}) ? resolve(performance.now()) : requestAnimationFrame(check)
    requestAnimationFrame(check)
  }); window.first = shown()`)
  await page.goto(`${url}#/${view}`)
  const coldSeconds = (await page.evaluate<number>('first')) / 1000
  const bytes = await page.evaluate<number>(
    'performance.getEntries().reduce((sum, { transferSize = 0 }) => sum + transferSize, 0)',
  )
  await page.goto(`${url}#/users`)
  await page.getByText('Access control is off').waitFor()
  const warmMs = await page.evaluate<number>(
    `{ const from = performance.now(); location.hash = '/${view}'; shown().then((at) => at - from) }`,
  )
  await page.context().close()
  return { coldSeconds, seconds: warmMs / 1000, kilobytes: bytes / 1000 }
}

/** Measures sends, while the calls of `views` are repeated without a pause: many times the work of an open page. */
async function measureSends(
  server: Server,
  views: readonly [string, object][],
  options: BenchOptions,
): Promise<Record<string, number>> {
  let isOver = false
  const load = { rate: PROBE_RATE, warmup: 0.5, seconds: options.seconds }
  const sends = runLoad<SendReport>('send-load', server, load, options).finally(() => {
    isOver = true
  })
  let calls = 0
  for (; views.length > 0 && !isOver; calls++) {
    const answer = await callConsole(
      `http://127.0.0.1:${server.httpPort}`,
      ...views[calls % views.length]!,
    )
    const text = await answer.text()
    if (!answer.ok) throw new Error(text)
  }
  const { maxMs, p50Ms, p99Ms } = (await sends).latency
  return { maxMs, p50Ms, p99Ms, calls }
}

/** Measures sends while a tab shows `url` and refreshes it as it does for a person. */
async function measureSendsBesidePage(
  browser: Browser,
  server: Server,
  url: string,
  options: BenchOptions,
): Promise<Record<string, number>> {
  const visitor = await Visitor.arrive(browser, url)
  await visitor.sees(LISTS.groups[1])
  const figures = await measureSends(server, [], options)
  await visitor.page.context().close()
  return figures
}

async function measureTail(
  browser: Browser,
  server: Server,
  url: string,
  options: BenchOptions,
): Promise<Record<string, number>> {
  const visitor = await Visitor.arrive(browser, `${url}#/messages?topic=BenchTopic&view=tail`)
  await visitor.sees(/^Live: /)
  await visitor.page.evaluate(WATCH_FRAMES)
  const load = { rate: TAIL_RATE, warmup: 0.5, seconds: TAIL_SECONDS }
  const { latency, perSecond } = await runLoad<SendReport>('send-load', server, load, options)
  const longestFrameMs = await visitor.page.evaluate<number>('longestMs')
  await visitor.sees(/^Sample: /)
  await visitor.page.context().close()
  return { longestFrameMs, perSecond, p99Ms: latency.p99Ms }
}

async function measurePages(
  server: Server,
  options: BenchOptions,
  samples: Samples,
): Promise<void> {
  const scene = await Scene.open(server.httpPort, `127.0.0.1:${server.namesrvPort}`)
  const browser = await startChromium()
  try {
    await createMany(scene)
    await scene.topic('BenchTopic', 4)
    for (let round = 0; round < options.rounds; round++) {
      for (const [name, [view, text]] of Object.entries(LISTS)) {
        samples.add('apogee', name, round, await openList(browser, scene.url, view, text))
      }
    }
    const views: [string, object][] = [
      ['groups.overview', {}],
      ['topics.list', {}],
      ['search.newest', { topic: 'BenchTopic', text: 'nowhere' }],
    ]
    for (let round = 0; round < options.rounds; round++) {
      samples.add('apogee', 'quiet', round, await measureSends(server, [], options))
      const list = `${scene.url}#/${LISTS.groups[0]}`
      samples.add(
        'apogee',
        'open',
        round,
        await measureSendsBesidePage(browser, server, list, options),
      )
      samples.add('apogee', 'busy', round, await measureSends(server, views, options))
    }
    for (let round = 0; round < options.rounds; round++) {
      samples.add('apogee', 'tail', round, await measureTail(browser, server, scene.url, options))
    }
  } finally {
    await Promise.all([browser.close(), scene.close()])
  }
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  if (!options.candidates.includes('apogee')) return ONLY_APOGEE
  const launcher = join(await publishedEntry('apogee'), '../../bin/apogee.js')
  await measureStarts(launcher, options, samples)
  const server = await start(launcher, 'ON', options)
  try {
    await measurePages(server, options, samples)
  } finally {
    await server.running.stop()
  }
  const median = (shape: string, value: string) => samples.median('apogee', shape, value)
  const goal = (measure: string, unit: string, atLeast: number, aim: number): Goal => ({
    measure,
    unit,
    atLeast,
    aim,
    better: 'lower',
  })
  return {
    rows: [
      rowOf(
        goal('start, against consoleMode=OFF', 'ms', 1.1, 1.02),
        median('ON', 'readyMs'),
        median('OFF', 'readyMs'),
      ),
      rowOf(
        goal('memory before a visit, against OFF', 'MiB', 1.05, 1.01),
        median('ON', 'rssMiB'),
        median('OFF', 'rssMiB'),
      ),
      ...Object.keys(LISTS).map((name) =>
        rowOf(goal(`list of ${name}`, 's', 1, 0.5), median(name, 'seconds'), 'limit'),
      ),
      rowOf(
        goal('first load with the list of groups', 'KB', 150, 100),
        median('groups', 'kilobytes'),
        'limit',
      ),
      rowOf(
        goal('p99 of sends beside an open list of groups, against none', 'ms', 2, 1.2),
        median('open', 'p99Ms'),
        median('quiet', 'p99Ms'),
      ),
      rowOf(
        goal('p99 of sends beside a busy console, against none', 'ms', 5, 2),
        median('busy', 'p99Ms'),
        median('quiet', 'p99Ms'),
      ),
      rowOf(
        goal('longest frame of a live tail', 'ms', 200, 100),
        median('tail', 'longestFrameMs'),
        'limit',
      ),
    ],
    notes: [
      `resident memory after the first visit: ${median('visited', 'rssMiB')?.toFixed(0)} MiB`,
    ],
  }
}

export const webConsole: Scenario = {
  name: 'console',
  summary: 'the web console in Chromium: large lists, a live tail, and its cost to the broker',
  run,
}
