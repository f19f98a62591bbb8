import { deepEqual, equal, match, ok } from 'node:assert/strict'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { ApogeeProcess, testFolder } from '../testing/apogee-process.ts'

async function start(t: TestContext, ...words: string[]): Promise<ApogeeProcess> {
  const store = join(testFolder(t), 'store')
  return await ApogeeProcess.serve(t, [
    'start',
    '--port',
    '0',
    '--namesrv-port',
    '0',
    '--store',
    store,
    ...words,
  ])
}

function call(
  port: number | undefined,
  name: string,
  body = '{}',
  signal: AbortSignal | null = null,
): Promise<Response> {
  const headers = { 'content-type': 'application/json' }
  return fetch(`http://127.0.0.1:${port}/api/${name}`, { method: 'POST', headers, body, signal })
}

test('a server names its console, limits its requests, and stops cleanly while one is in flight', async (t) => {
  const run = await start(
    t,
    '--set',
    'metricsExporterType=PROM',
    '--set',
    'metricsPromExporterPort=0',
  )
  const { http, metrics } = run.ports
  equal(run.events('boot_success')[0]!['console'], `http://127.0.0.1:${http}/console/`)
  const body = Buffer.alloc(4 * 2 ** 20 - 1024, 'a').toString('base64')
  match(
    await (await call(http, 'messages.send', JSON.stringify({ topic: 'orders', body }))).text(),
    /SEND_OK/,
  )
  const tooLarge = await call(http, 'messages.send', ' '.repeat(9 * 2 ** 20))
  deepEqual([tooLarge.status, (await tooLarge.text()).includes('CONSOLE_TOO_LARGE')], [413, true])
  equal((await fetch(`http://127.0.0.1:${metrics}/console/`)).status, 404)

  // Each of these calls takes six seconds, unless its client goes away.
  const leave = new AbortController()
  const slow = Array.from({ length: 140 }, () =>
    call(http, 'groups.why', '{"group":"TOOLS_CONSUMER"}', leave.signal),
  )
  const busy = await Promise.any(
    slow.map(async (one) => ((await one).status === 503 ? await one : Promise.reject(new Error()))),
  )
  match(await busy.text(), /CONSOLE_BUSY/)
  equal((await fetch(`http://127.0.0.1:${http}/livez`)).status, 200)
  run.kill('SIGTERM')
  const code = await run.ended
  leave.abort()
  deepEqual([code, run.events('console_failed')], [0, []])
})

test('with consoleMode=OFF the port has only its other routes', async (t) => {
  const run = await start(t, '--console-mode', 'OFF')
  const base = `http://127.0.0.1:${run.ports.http}`
  deepEqual(
    [(await fetch(`${base}/console/`)).status, (await call(run.ports.http, 'topics.list')).status],
    [404, 405],
  )
  ok(!(await (await fetch(base)).text()).includes('console'))
  equal(run.events('boot_success')[0]!['console'], undefined)
})
