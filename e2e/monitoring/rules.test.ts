// Tests the unchanged rules with `promtool test rules`, on series with one sample a minute.
import { deepEqual, match, ok } from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { mustRun, temporaryFolder } from '../harness/processes.ts'
import { BACKUP, MONITORING, render } from '../kubernetes/templates.ts'
import { ALERTS, DASHBOARD_FILE, PAGE, ROOT, RULE_TEXTS, RULES } from './rule-file.ts'

/** Values in promtool's notation, by series. */
type Series = Readonly<Record<string, string>>

const MINUTES = 90
const NAME = 'cluster="c",node_id="a"'
const LEADER = `job="mq",instance="leader",${NAME}`
const FOLLOWER = `job="mq",instance="follower",${NAME}`
const SLAVE = 'job="mq",instance="slave",cluster="c",node_id="b"'
const NAMESRV = `job="mq",instance="namesrv",${NAME}`
const GROUP = `${LEADER},topic="orders",consumer_group="billing"`
const UP = 'up{job="mq",instance="leader"}'
const READY = 'apogee_ready{job="mq",instance="leader"}'
const HAS_MASTER = `apogee_namesrv_broker_has_master{${NAMESRV}}`
const LAG = `rocketmq_consumer_lag_latency_milliseconds{${GROUP},is_system="false",is_retry="false"}`
const EXPIRY = `apogee_retention_unread_expiry_seconds{${GROUP}}`
const DELETED = `apogee_retention_unread_deleted_messages_total{${GROUP}}`
const BACKED_UP = `apogee_backup_last_success_timestamp_seconds{${LEADER}}`
const ofKind = (name: string, kind: string): string =>
  `apogee_storage_damage_${name}{${LEADER},kind="${kind}"}`
const CUT = `apogee_raft_members_cut{${LEADER},member="n1",peer="n2"}`
const SLOW_LINK = `apogee_replication_link_slows_sends{${LEADER},slave="2"}`
const STANDBY_READY = `apogee_standby_ready{${LEADER}}`
const GONE = '1x60 stale'
const IN_SYNC = 'apogee_replication_slave_in_sync{job="mq",instance="master",node_id="b",slave="1"}'

const of = (name: string): string => `${name}{${LEADER}}`
const ofProcess = (name: string): string => `${name}{job="mq",instance="leader"}`
const always = (value: number): string => `${value}x${MINUTES}`
const rising = (perMinute: number): string => `0+${perMinute}x${MINUTES}`
/** The value changes after the minute 60. */
const then = (before: number | '_', after: number): string => `${before}x60 ${after}x30`
/** The value differs for three minutes. A stale marker ends a series at once, as a failed scrape does. */
const briefly = (usual: number, during: number | null): string =>
  `${usual}x60 ${during === null ? 'stale _x2' : `${during}x2`} ${usual}x26`

const HEALTHY: Series = {
  [UP]: always(1),
  [READY]: always(1),
  [ofProcess('nodejs_eventloop_lag_p99_seconds')]: always(0.02),
  [ofProcess('process_open_fds')]: always(500),
  [ofProcess('process_max_fds')]: always(1000),
  [ofProcess('process_start_time_seconds')]: always(-86_400),
  [ofProcess('apogee_tls_certificate_expiry_timestamp_seconds')]: always(30 * 86_400),
  [of('apogee_access_refusals_total')]: rising(1),
  [of('apogee_broker_is_master')]: always(1),
  [of('apogee_broker_main_thread_utilization')]: always(0.85),
  [of('apogee_broker_accepts_sends')]: always(1),
  [of('apogee_nameservers_configured')]: always(2),
  [of('apogee_nameservers_registered')]: always(2),
  [of('apogee_storage_disk_used_ratio')]: always(0.76),
  [of('apogee_storage_disk_full_ratio')]: always(0.9),
  [of('apogee_storage_sync_duration_seconds_sum')]: rising(1),
  [of('apogee_storage_sync_duration_seconds_count')]: rising(100),
  [of('apogee_storage_damaged_records_total')]: always(0),
  [ofKind('found_total', 'record')]: always(0),
  [ofKind('repaired_total', 'record')]: always(0),
  [ofKind('unrepaired', 'record')]: always(0),
  [of('apogee_storage_scrub_overdue')]: always(0),
  [of('apogee_raft_has_leader')]: always(1),
  [of('apogee_raft_voters')]: always(3),
  [of('apogee_raft_voters_in_sync')]: always(3),
  [of('rocketmq_send_to_dlq_messages_total')]: always(7),
  [`apogee_broker_is_master{${FOLLOWER}}`]: always(0),
  [`apogee_broker_accepts_sends{${FOLLOWER}}`]: always(0),
  [`apogee_replication_following{${SLAVE}}`]: always(1),
  [of('apogee_raft_client_address_up')]: always(1),
  [BACKED_UP]: rising(60),
  [IN_SYNC]: always(1),
  [CUT]: always(0),
  [SLOW_LINK]: always(0),
  [of('apogee_storage_slows_sends')]: always(0),
  [HAS_MASTER]: always(1),
  [LAG]: always(2000),
  // A program that is not Apogee's has the same names for some metrics.
  'up{job="shop",instance="shop"}': always(0),
  'nodejs_eventloop_lag_p99_seconds{job="shop",instance="web"}': always(3),
  'process_open_fds{job="shop",instance="web"}': always(99),
  'process_max_fds{job="shop",instance="web"}': always(100),
}

/** The series that differ from HEALTHY. Each case must raise its alert and no other. */
const FAULTS: Readonly<Record<string, readonly Series[]>> = {
  ApogeeServerDown: [
    { [UP]: then(1, 0), [READY]: '1x60 stale' },
    { 'up{job="apogee",instance="never-started"}': always(0) },
  ],
  ApogeeServerMissing: [
    { [UP]: GONE, [READY]: GONE },
    { 'up{job="mq",instance="proxy"}': GONE, 'apogee_ready{job="mq",instance="proxy"}': GONE },
  ],
  ApogeeServerRestarting: [
    {
      [UP]: '1 0 0 '.repeat(30).trim(),
      [ofProcess('process_start_time_seconds')]: Array.from(
        { length: 30 },
        (_, run) => `${run * 180} stale _`,
      ).join(' '),
    },
  ],
  ApogeeStableAddressDown: [{ [of('apogee_raft_client_address_up')]: then(1, 0) }],
  ApogeeBackupStale: [{ [BACKED_UP]: always(-25 * 3600) }, { [BACKED_UP]: '-90000x10 stale' }],
  ApogeeServerNotReady: [{ [READY]: then(1, 0) }],
  ApogeeEventLoopDelayed: [{ [ofProcess('nodejs_eventloop_lag_p99_seconds')]: then(0.02, 0.8) }],
  ApogeeMainThreadBusy: [{ [of('apogee_broker_main_thread_utilization')]: then(0.85, 0.95) }],
  ApogeeOpenFilesNearLimit: [{ [ofProcess('process_open_fds')]: then(500, 850) }],
  ApogeeCertificateExpiring: [
    { [ofProcess('apogee_tls_certificate_expiry_timestamp_seconds')]: always(13 * 86_400) },
  ],
  ApogeeAccessRefused: [{ [of('apogee_access_refusals_total')]: rising(10) }],
  ApogeeBrokerWithoutMaster: [
    { [HAS_MASTER]: then(1, 0) },
    // A healthy cluster with the same names must not hide the fault.
    { [`apogee_namesrv_broker_has_master{${NAMESRV},namespace="other"}`]: then(1, 0) },
  ],
  ApogeeSendsRefused: [{ [of('apogee_broker_accepts_sends')]: then(1, 0) }],
  ApogeeBrokerNotRegistered: [{ [of('apogee_nameservers_registered')]: then(2, 1) }],
  ApogeeDiskNearlyFull: [{ [of('apogee_storage_disk_used_ratio')]: then(0.76, 0.81) }],
  ApogeeSlowSyncs: [{ [of('apogee_storage_sync_duration_seconds_sum')]: rising(55) }],
  ApogeeDamagedRecords: [
    { [of('apogee_storage_damaged_records_total')]: then(0, 1) },
    {
      [of('apogee_storage_damaged_records_total')]: then('_', 1),
      [ofProcess('process_start_time_seconds')]: then('_', 3600),
    },
    { [ofKind('unrepaired', 'record')]: then(0, 1) },
    { [ofKind('unrepaired', 'table')]: always(1), [ofKind('lost', 'table')]: always(1) },
  ],
  ApogeeDamageRepaired: [
    {
      [of('apogee_storage_damaged_records_total')]: then(0, 1),
      [ofKind('found_total', 'record')]: then(0, 1),
      [ofKind('unrepaired', 'record')]: briefly(0, 1),
      [ofKind('repaired_total', 'record')]: '0x63 1x27',
    },
    {
      [ofKind('repaired_total', 'queue')]: then('_', 1),
      [ofProcess('process_start_time_seconds')]: then('_', 3600),
    },
  ],
  ApogeeTableChanged: [
    { [ofKind('unrepaired', 'table')]: always(1), [ofKind('lost', 'table')]: always(0) },
  ],
  ApogeeScrubOverdue: [{ [of('apogee_storage_scrub_overdue')]: then(0, 1) }],
  ApogeeRaftSingleCopy: [{ [of('apogee_raft_single_copy')]: then(0, 1) }],
  ApogeeRaftMembersCut: [{ [CUT]: then(0, 1) }],
  ApogeeDiskSlowsSends: [
    { [of('apogee_storage_slows_sends')]: then(0, 1) },
    { [of('apogee_storage_slows_sends')]: '1 1 1 0 '.repeat(23).trim() },
  ],
  ApogeeStandbyBehind: [
    { [of('apogee_standby_lag_seconds')]: then(0.1, 90) },
    { [of('apogee_standby_lag_seconds')]: then(0.1, 90), [STANDBY_READY]: then(1, 0) },
  ],
  ApogeeStandbyNotReady: [
    { [STANDBY_READY]: then(1, 0) },
    // A link that keeps failing never raises ApogeeStandbyDisconnected.
    { [STANDBY_READY]: always(0), [of('apogee_standby_connected')]: '1 0 0 '.repeat(30).trim() },
  ],
  ApogeeUnreplicatedMessages: [
    {
      [of('apogee_standby_unreplicated_ranges')]: always(0),
      [`apogee_standby_unreplicated_ranges{${FOLLOWER}}`]: then(0, 1),
    },
  ],
  ApogeeStandbyDisconnected: [
    { [of('apogee_standby_connected')]: then(1, 0) },
    { [of('apogee_standby_connected')]: then(1, 0), [STANDBY_READY]: then(1, 0) },
    {
      [`apogee_broker_is_standby{${SLAVE}}`]: always(1),
      [`apogee_standby_connected{${SLAVE}}`]: then(1, 0),
      [`apogee_replication_following{${SLAVE}}`]: then(1, 0),
    },
  ],
  ApogeeLinkSlowsSends: [{ [SLOW_LINK]: then(0, 1) }],
  ApogeeRaftNoLeader: [{ [of('apogee_raft_has_leader')]: then(1, 0) }],
  ApogeeRaftQuorumAtRisk: [
    { [of('apogee_raft_voters_in_sync')]: then(3, 2) },
    { [of('apogee_raft_voters')]: always(5) },
  ],
  ApogeeSlaveNotFollowing: [{ [`apogee_replication_following{${SLAVE}}`]: then(1, 0) }],
  ApogeeSlaveBehind: [{ [IN_SYNC]: then(1, 0) }],
  ApogeeConsumerLag: [{ [LAG]: '0x60 0+60000x30' }],
  ApogeeUnreadMessagesExpiring: [
    { [EXPIRY]: then('_', 0) },
    { [EXPIRY]: always(600), [LAG]: always(800_000) },
  ],
  ApogeeUnreadMessagesDeleted: [
    { [DELETED]: then(0, 5) },
    { [DELETED]: then('_', 5) },
    { [DELETED]: '0x5 stale _x65 5x18' },
  ],
  ApogeeDeadLetters: [{ [of('rocketmq_send_to_dlq_messages_total')]: '7x70 8x20' }],
}

/** No alert may fire at any time in these cases. */
const HARMLESS: Readonly<Record<string, Series>> = {
  'a healthy cluster': {},
  'a restart of a single master': {
    [UP]: briefly(1, 0),
    [READY]: briefly(1, null),
    [HAS_MASTER]: briefly(1, 0),
    [`apogee_replication_following{${SLAVE}}`]: briefly(1, 0),
    [of('rocketmq_send_to_dlq_messages_total')]: then(7, 0),
    [LAG]: briefly(2000, 180_000),
  },
  'a start that recovers, registers and waits for its slave': {
    [READY]: briefly(1, 0),
    [ofProcess('nodejs_eventloop_lag_p99_seconds')]: briefly(0.02, 2),
    [of('apogee_nameservers_registered')]: briefly(2, 0),
    [of('apogee_broker_accepts_sends')]: briefly(1, 0),
    [IN_SYNC]: briefly(1, 0),
  },
  'a restart of a Raft leader': {
    [of('apogee_raft_single_copy')]: briefly(0, 1),
    [of('apogee_raft_has_leader')]: '1x60 0 1x28',
    [of('apogee_raft_voters_in_sync')]: briefly(3, 2),
  },
  'a witness at a standby site': {
    [READY]: always(0),
    [of('apogee_raft_witness_mark_bytes')]: always(9),
    [`apogee_broker_is_standby{${FOLLOWER}}`]: always(1),
  },
  'a restart of a standby': {
    [of('apogee_standby_connected')]: briefly(1, 0),
    [of('apogee_standby_lag_seconds')]: briefly(0.1, 170),
    [STANDBY_READY]: briefly(1, 0),
  },
  'one of two standbys is ready': {
    [STANDBY_READY]: always(0),
    [`apogee_standby_ready{${FOLLOWER}}`]: always(1),
  },
  'unreplicated messages that are resent at once': {
    [of('apogee_standby_unreplicated_ranges')]: briefly(0, 1),
  },
  'a former primary that is no longer backed up': {
    [BACKED_UP]: always(-30 * 3600),
    [of('apogee_broker_is_standby')]: always(1),
    [`apogee_broker_is_standby{${FOLLOWER}}`]: always(1),
  },
  'a NameServer that has just started': {
    [`apogee_namesrv_broker_has_master{job="mq",instance="second",${NAME}}`]: then(1, 0),
  },
  'five voters of which one is away': {
    [of('apogee_raft_voters')]: always(5),
    [of('apogee_raft_voters_in_sync')]: always(4),
  },
  'a server that returns at another address': {
    [UP]: GONE,
    [READY]: GONE,
    'up{job="mq",instance="new"}': then('_', 1),
    'apogee_ready{job="mq",instance="new"}': then('_', 1),
  },
  'a member that cannot reach the stable address': {
    [`apogee_raft_client_address_up{${FOLLOWER}}`]: always(0),
  },
  'a start time that varies slightly': {
    [ofProcess('process_start_time_seconds')]: '-9000+0.001x90',
  },
  'a repair that is more than a day old': { [ofKind('repaired_total', 'record')]: always(1) },
  'a cluster without backups': { [BACKED_UP]: '_' },
  'an old backup from a former leader': {
    [BACKED_UP]: GONE,
    [BACKED_UP.replace(LEADER, FOLLOWER)]: always(-1e6),
  },
  'a cut that heals within a minute': { [CUT]: '0x60 1 0x28' },
  'a backlog that is read and replicated at full speed, and a short burst of sends': {
    [of('apogee_storage_saturated')]: always(1),
    [`apogee_replication_link_saturated{${LEADER},slave="2"}`]: always(1),
    [of('apogee_storage_slows_sends')]: briefly(0, 1),
    [SLOW_LINK]: briefly(0, 1),
  },
  'a Raft group of one': {
    [of('apogee_raft_voters')]: always(1),
    [of('apogee_raft_voters_in_sync')]: always(1),
  },
  'a group that keeps up, with a fileReservedTime of one hour': { [EXPIRY]: always(3590) },
}

type Case = readonly [name: string, series: Series, fired: readonly string[]]

const CASES: readonly Case[] = [
  ...Object.entries(HARMLESS).map(
    ([name, changes]): Case => [name, { ...HEALTHY, ...changes }, []],
  ),
  ...Object.entries(FAULTS).flatMap(([alert, cases]) =>
    cases.map((changes, index): Case => [`${alert} ${index}`, { ...HEALTHY, ...changes }, [alert]]),
  ),
]

/** Compares the alerts which have ever fired, and match `scope`, with `fired`. */
function firedCheck(fired: readonly string[], scope = ''): object {
  const expr = `group by (alertname) (last_over_time(ALERTS{alertstate="firing",${scope}}[${MINUTES}m]))`
  const samples = fired.map((alert) => ({ labels: `{alertname="${alert}"}`, value: 1 }))
  return { expr, eval_time: `${MINUTES - 2}m`, exp_samples: samples }
}

function inputOf(series: Series): object[] {
  return Object.entries(series).map(([labels, values]) => ({ series: labels, values }))
}

function promtoolTest([name, series, fired]: Case): object {
  return {
    name,
    interval: '1m',
    input_series: inputOf(series),
    promql_expr_test: [firedCheck(fired)],
  }
}

async function runPromtool(tests: readonly object[], rules = RULES): Promise<void> {
  const cwd = temporaryFolder('rules')
  writeFileSync(join(cwd, 'rules.yml'), rules)
  writeFileSync(join(cwd, 'tests.json'), JSON.stringify({ rule_files: ['rules.yml'], tests }))
  await mustRun({
    command: 'promtool',
    args: ['test', 'rules', 'tests.json'],
    cwd,
    // Each case is CPU-bound, and takes several seconds beside another suite.
    timeoutMs: Math.max(240_000, tests.length * 15_000),
  })
}

function labelled(series: Series, labels: string): Series {
  return Object.fromEntries(
    Object.entries(series).map(([name, values]) => [name.replace('{', `{${labels},`), values]),
  )
}

const OWN = 'namespace="shop",installation="mq-apogee"'
const OTHER_LEADER: Series = {
  ...HEALTHY,
  [`apogee_broker_is_master{${FOLLOWER}}`]: always(1),
  [`apogee_broker_accepts_sends{${FOLLOWER}}`]: always(1),
}
/** Clusters with the same names: a healthy one with another leader, and one with many faults. */
const NEIGHBORS: Series = {
  ...labelled(OTHER_LEADER, 'namespace="shop",installation="second"'),
  ...labelled(HEALTHY, 'namespace="second",installation="mq-apogee"'),
  ...labelled(
    {
      ...HEALTHY,
      ...Object.fromEntries(Object.values(FAULTS).flatMap(([first]) => Object.entries(first!))),
    },
    'namespace="third",installation="mq-apogee"',
  ),
}
/** promtool loads at most 10,000 samples for a query. */
const GRID_WIDTH = 4

/** Runs the cases side by side. Each shares its namespace with some, and its installation with others. */
function gridTest(cases: readonly Case[]): object {
  const input_series: object[] = []
  const promql_expr_test: object[] = []
  for (const [index, [, series, fired]] of cases.entries()) {
    const namespace = `namespace="${index % GRID_WIDTH}"`
    const scope = `${namespace},installation="${Math.floor(index / GRID_WIDTH)}"`
    input_series.push(...inputOf(labelled(series, scope)))
    promql_expr_test.push(firedCheck(fired, scope))
    if (index < GRID_WIDTH)
      input_series.push(...inputOf(labelled(OTHER_LEADER, `${namespace},installation="second"`)))
  }
  return { interval: '1m', input_series, promql_expr_test }
}

test('each alert fires for its fault, and none for a healthy cluster or a planned restart', async () => {
  deepEqual(Object.keys(FAULTS).sort(), ALERTS)
  await runPromtool(CASES.map((one) => promtoolTest(one)))
})

test('other clusters with the same names neither raise nor hide an alert', async () => {
  const cases = CASES.filter(([, series]) => !Object.keys(series).join().includes('namespace='))
  const count = Math.ceil(cases.length / GRID_WIDTH ** 2)
  const grids = Map.groupBy(cases, (_, index) => index % count)
  await runPromtool([...grids.values()].map(gridTest))
})

test('every join keeps clusters apart, and every dashboard query selects one', () => {
  const dashboard = readFileSync(DASHBOARD_FILE, 'utf8').replaceAll('\\"', '')
  for (const [list] of [
    ...RULES.matchAll(/\b(?:by|on) \(.+?\)/g),
    ...dashboard.matchAll(/\bon \(.+?\)/g),
  ])
    match(list, /namespace, job, installation/)
  for (const [query] of dashboard.matchAll(/"expr".+/g))
    ok(
      query.includes(
        'job=$job, namespace=$namespace, installation=$installation, cluster=$cluster',
      ),
      query,
    )
})

test('a server is still reported as down after a day', async () => {
  const input_series = [
    { series: UP, values: '1x5 0x1500' },
    { series: READY, values: '1x5 stale' },
  ]
  const expr = 'count(ALERTS{alertname="ApogeeServerDown",alertstate="firing"})'
  const check = { expr, eval_time: '25h', exp_samples: [{ labels: '{}', value: 1 }] }
  await runPromtool([{ interval: '1m', input_series, promql_expr_test: [check] }])
})

test("the chart's rules report missing pods and backups, and only their own installation", async () => {
  const objects = await render([...MONITORING, ...BACKUP, 'mode=async-replica'])
  const specOf = (kind: string): string =>
    JSON.stringify(objects.find((one) => one.kind === kind)!.spec)
  match(specOf('ServiceMonitor'), /"targetLabel":"installation","replacement":"mq-apogee"/)
  const pods = ['broker-0', 'broker-1', 'namesrv-0', 'namesrv-1']
  const up = (names: string[], values: string): Series =>
    Object.fromEntries(names.map((pod) => [`up{job="apogee",instance="mq-apogee-${pod}"}`, values]))
  const running = up(pods, always(1))
  const cases: Case[] = [
    ...pods.map((pod): Case => [`${pod} is pending`, up([pod], GONE), ['ApogeeServerMissing']]),
    ['no pod has ever started', up(pods, '_'), ['ApogeeServerMissing']],
    ['all pods are gone', up(pods, GONE), ['ApogeeServerMissing']],
    ['pods are replaced', up(pods, briefly(1, null)), []],
    ['a scale-down', up(['broker-2'], GONE), []],
    ['no first backup', { [BACKED_UP]: '_' }, ['ApogeeBackupMissing']],
    ['an hour without a backup', { [BACKED_UP]: always(0) }, ['ApogeeBackupStale']],
    ...CASES.filter(([name]) => name.endsWith(' 0') && !name.startsWith('ApogeeServerMissing')),
  ]
  const others = {
    ...NEIGHBORS,
    ...labelled(running, 'namespace="second",installation="mq-apogee"'),
  }
  const tests = cases.map(([name, changes, fired]) =>
    promtoolTest([
      name,
      { ...labelled({ ...HEALTHY, ...running, ...changes }, OWN), ...others },
      fired,
    ]),
  )
  await runPromtool(tests, specOf('PrometheusRule'))
})

test('each alert has a severity, a summary, a remedy, a page that exists, and a row in monitoring.md', () => {
  for (const [alert, text] of RULE_TEXTS) {
    match(text, /summary: ".+\."\n +description: ".+\."\n/, alert)
    const [, severity] = /severity: (critical|warning)\n/.exec(text) ?? []
    ok(PAGE.includes(`| \`${alert}\` | ${severity} |`), `${alert} lacks its row`)
    const [, path = '', anchor] = /runbook: ([^#\s]+)(?:#(\S+))?/.exec(text) ?? []
    const headings = readFileSync(join(ROOT, path), 'utf8').match(/^#+ .+/gm) ?? []
    const anchors = headings.map((line) =>
      line.replace(/^#+ /, '').toLowerCase().replaceAll(' ', '-'),
    )
    ok(anchor === undefined || anchors.includes(anchor), `${alert}: ${path} has no #${anchor}`)
  }
})
