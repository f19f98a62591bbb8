// A real Prometheus scrapes a real cluster. The tests share that cluster, and run in this order.
import { deepEqual, doesNotMatch, match, ok } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { after, before, test } from 'node:test'
import { temporaryFolder } from '../harness/processes.ts'
import { until } from '../harness/until.ts'
import { type Fault, faultLists } from './faults.ts'
import { type Alert, type Labels, Prometheus, WAIT_MS } from './prometheus.ts'
import { ALERTS, DASHBOARD_FILE } from './rule-file.ts'
import { OLD_MESSAGES, WatchedCluster } from './watched-cluster.ts'

/** ApogeeServerMissing takes a number of servers as usual if it holds for over 5 % of the shortened window of 300 s. */
const HEALTHY_SECONDS = 17
/** The threshold of ApogeeEventLoopDelayed. */
const STARVED_NS = 0.5e9

/** The shared cluster cannot have these faults. */
const ONLY_IN_PROMTOOL = [
  'ApogeeBackupStale',
  'ApogeeLinkSlowsSends',
  'ApogeeMainThreadBusy',
  'ApogeeRaftMembersCut',
  'ApogeeRaftSingleCopy',
  'ApogeeScrubOverdue',
  'ApogeeStandbyBehind',
  'ApogeeStandbyDisconnected',
  'ApogeeStandbyNotReady',
  'ApogeeTableChanged',
  'ApogeeUnreplicatedMessages',
]
/** The shared cluster has no standby site. */
const WITHOUT_DATA = ['apogee_standby_ready', 'apogee_standby_lag_seconds']

interface Dashboard {
  panels: { targets?: { expr: string }[] }[]
  templating: { list: { name: string; type: string; query: string }[] }
}

let cluster: WatchedCluster
let prometheus: Prometheus

before(async () => {
  cluster = await WatchedCluster.create(temporaryFolder('monitoring'))
  await cluster.start()
  const targets = Object.values(cluster.servers).map(({ instance }) => instance)
  prometheus = await Prometheus.start(cluster.dir, targets)
})

after(() => cluster.dispose())

test('no alert fires while the cluster is healthy', async () => {
  const { single } = cluster.servers
  const complete = `count(apogee_ready) == ${Object.keys(cluster.servers).length}`
  const scraped = `count_over_time((${complete})[5m:1s]) >= ${HEALTHY_SECONDS}`
  await until('all servers are scraped', WAIT_MS, async () => {
    const offset = Number((await cluster.send(single, 'orders', 'order'))['queueOffset'])
    await cluster.pull(single, 'billing', 'orders', offset)
    await cluster.commit(single, 'billing', 'orders', offset + 1)
    return (await prometheus.query(scraped)).length > 0
  })
  deepEqual(await prometheus.query('changes(process_start_time_seconds[1h]) > 0'), [])
  const fired = await prometheus.history('ALERTS{alertstate="firing"}')
  deepEqual(
    fired.map(({ metric }) => metric).filter((labels) => !isFromBusyMachine(labels)),
    [],
  )
})

/**
 * On a busy machine, servers really are delayed and miss scrapes, and the shortened alerts rightly say so. The kernel tells
 * for how long a process has waited for a CPU.
 */
function isFromBusyMachine({ alertname, instance }: Labels): boolean {
  if (alertname !== 'ApogeeEventLoopDelayed' && alertname !== 'ApogeeServerDown') return false
  const { running } = Object.values(cluster.servers).find((server) => server.instance === instance)!
  const [, waitedNs] = readFileSync(`/proc/${running.pid}/schedstat`, 'utf8').split(' ')
  return Number(waitedNs) > STARVED_NS
}

/** Returns the alerts of a fault that fire now. */
async function firing({ raises }: Fault): Promise<Alert[]> {
  return (await prometheus.alerts()).filter(({ labels, state }) => {
    const wanted = raises[labels['alertname']!]
    if (state !== 'firing' || wanted === undefined) return false
    return Object.entries(wanted).every(([name, value]) => labels[name] === value)
  })
}

async function raise(fault: Fault): Promise<Alert[]> {
  const names = Object.keys(fault.raises).sort()
  const early = (await firing(fault)).filter(({ labels }) => !isFromBusyMachine(labels))
  deepEqual(early, [], 'an alert fires before its fault')
  const raised = new AbortController()
  let alerts: Alert[] = []
  const waiting = until(names.join(' and '), WAIT_MS, async () => {
    alerts = await firing(fault)
    deepEqual(alerts.map(({ labels }) => labels['alertname']!).sort(), names)
    return true
  }).finally(() => raised.abort())
  await Promise.all([fault.cause(raised.signal), waiting])
  return alerts
}

test('each alert fires for the fault that it names', async (t) => {
  const lists = await faultLists(cluster, prometheus)
  deepEqual(
    lists
      .flat()
      .flatMap(({ raises }) => Object.keys(raises))
      .sort(),
    ALERTS.filter((alert) => !ONLY_IN_PROMTOOL.includes(alert)),
  )
  const runs = lists.map(async (faults) => {
    for (const fault of faults) {
      for (const { annotations, labels } of await raise(fault)) {
        t.diagnostic(`${labels['alertname']}: ${annotations['summary']}`)
        // A label that is missing leaves a gap in the text.
        doesNotMatch(
          ` ${annotations['summary']} ${annotations['description']}`,
          / {2}| \.|\(\)|<|%!/,
        )
      }
    }
  })
  await Promise.all(runs)
})

test('doctor names the group whose messages were deleted', async () => {
  // Other faults are still there, so that doctor ends with 1.
  const output = await cluster.command(['doctor', '--timeout', '3s']).catch(String)
  const text = `retention deleted ${OLD_MESSAGES - 2} messages in old that stopped had not read`
  match(output, new RegExp(text))
})

test('each variable and each query of the dashboard has data', async () => {
  const { panels, templating } = JSON.parse(readFileSync(DASHBOARD_FILE, 'utf8')) as Dashboard
  const history = (expr: string): ReturnType<Prometheus['history']> =>
    prometheus.history(
      expr
        .replaceAll('$__rate_interval', '5s')
        .replaceAll('="$', '=~"$')
        .replaceAll(/\$[a-z]+/g, '.*'),
    )
  const variables = templating.list.filter(({ type }) => type === 'query')
  deepEqual(
    variables.map(({ name }) => name),
    ['job', 'namespace', 'installation', 'cluster', 'broker', 'topic', 'group'],
  )
  for (const { name, query } of variables) {
    const [, selector = '', label = ''] = /^label_values\((.+), (\w+)\)$/.exec(query) ?? []
    ok(
      (await history(selector)).some(({ metric }) => label in metric),
      `$${name} has no values`,
    )
  }
  const empty: string[] = []
  for (const { expr } of panels.flatMap(({ targets = [] }) => targets)) {
    const values = (await history(expr)).flatMap((result) => result.values)
    if (!values.some(([, value]) => Number.isFinite(Number(value)))) empty.push(expr)
  }
  deepEqual(
    empty.map((expr) => /(\w+)\{/.exec(expr)?.[1]),
    WITHOUT_DATA,
  )
})
