import { deepEqual, equal, match } from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterInfo, TopicRouteData } from '@apogee/protocol'
import {
  addressKind,
  fastAddress,
  isLoopbackOfElsewhere,
  unreachableHint,
} from './advertised-address.ts'
import type { Check } from './check.ts'
import { checkAgreement, checkMasters, permissionCheck } from './examine.ts'
import { checkClock, checkDisk, checkVersions, clockDifferenceMs } from './runtime-checks.ts'

test('an address that cannot be reached is told with what to set', () => {
  match(
    unreachableHint('172.17.0.2:10911', 'broker-a'),
    /inside a container: set brokerIP1 .*broker-a.*10911/,
  )
  match(unreachableHint('127.0.0.1:10911', 'broker-a'), /each client's own machine: set brokerIP1/)
  match(
    unreachableHint('0.0.0.0:10911', 'b'),
    /not an address that clients can connect to: set brokerIP1/,
  )
  match(unreachableHint('broker.example:10911', 'b'), /check that broker\.example resolves here/)
  match(
    unreachableHint('10.1.2.3:10911', 'b'),
    /check that the broker is running and port 10911 is open/,
  )
  match(unreachableHint('garbage', 'b'), /set brokerIP1/)
})

test('a broker on this machine that hangs needs no other address', () => {
  const hint = unreachableHint('127.0.0.1:10911', 'broker-a', ['127.0.0.1:9876'])
  match(hint, /check that the process is running/)
  equal(/brokerIP1/.test(hint), false)
})

test('kinds of addresses', () => {
  const kinds = {
    localhost: 'loopback',
    '127.0.0.9': 'loopback',
    '::1': 'loopback',
    '0.0.0.0': 'unspecified',
    '::': 'unspecified',
    '172.17.0.2': 'container',
    '172.16.0.2': 'private',
    '10.0.0.1': 'private',
    '192.168.1.1': 'private',
    'fd00::1': 'private',
    '8.8.8.8': 'public',
    '2001:db8::1': 'public',
    'a.example': 'name',
  }
  for (const [host, kind] of Object.entries(kinds)) equal(addressKind(host), kind, host)
})

test('a loopback address is fine while the NameServer is on this machine', () => {
  equal(isLoopbackOfElsewhere('127.0.0.1:10911', ['127.0.0.1:9876']), false)
  equal(isLoopbackOfElsewhere('127.0.0.1:10911', ['ns.example:9876']), true)
  equal(isLoopbackOfElsewhere('10.0.0.1:10911', ['ns.example:9876']), false)
})

test('the address of the fast port has the port that the broker reports, and is never guessed', () => {
  const reported = (port: string): Map<string, string> => new Map([['fastListenPort', port]])
  equal(fastAddress('10.0.0.1:10911', reported('43001')), '10.0.0.1:43001')
  equal(fastAddress('[::1]:10911', reported('10909')), '[::1]:10909')
  equal(fastAddress('10.0.0.1:10911', new Map()), null)
  for (const port of ['', '0', 'x', '65536']) {
    equal(fastAddress('10.0.0.1:10911', reported(port)), null, port)
  }
})

const NOW_MS = 1_769_846_400_000
/** Returns what a broker says about its run time. It has run for 1 day and 10 s, and its clock is off by `offMs`. */
function runtime(offMs: number): Map<string, string> {
  const startedMs = NOW_MS + offMs - 86_410_400
  return new Map([
    ['bootTimestamp', String(startedMs)],
    ['runtime', '[ 1 days, 0 hours, 0 minutes, 10 seconds. ]'],
  ])
}

test('clocks are compared by when a broker started and how long it runs', () => {
  equal(clockDifferenceMs(runtime(0), NOW_MS), 100)
  equal(checkClock('b', runtime(0), NOW_MS).status, 'ok')
  equal(checkClock('b', runtime(7_000), NOW_MS).status, 'warning')
  const behind = checkClock('b', runtime(-90_000), NOW_MS)
  equal(behind.status, 'problem')
  match(behind.message, /89\.9 s behind/)
  equal(checkClock('b', new Map(), NOW_MS).status, 'skipped')
})

test('a slow response is not reported as clock skew', () => {
  equal(checkClock('b', runtime(-7_000), NOW_MS, 7_000).status, 'ok')
  equal(checkClock('b', runtime(-90_000), NOW_MS, 7_000).status, 'problem')
})

test('disks that fill up are told before they stop the broker', () => {
  const disk = (...values: string[]): string =>
    checkDisk('b', new Map(values.map((value, place) => [`commitLogDiskRatio_${place}`, value])))
      .status
  equal(disk('0.40'), 'ok')
  equal(disk('0.40', '0.80'), 'warning')
  equal(disk('0.93'), 'problem')
  equal(disk('-1'), 'skipped')
  equal(disk(), 'skipped')
  const used = new Map([['commitLogDiskRatio', '0.70']])
  const config = new Map([['diskSpaceWarningLevelRatio', '60']])
  equal(checkDisk('b', used, config).status, 'problem')
  match(checkDisk('b', used, config).hint!, /at about 60 %/)
  used.set('commitLogReferencedBy', 'messages with a delay level (3)')
  match(checkDisk('b', used, config).message, /still referenced by messages with a delay level/)
})

test('brokers of different versions are pointed at', () => {
  equal(checkVersions(new Map([['a/0', 'V5_3_3']])), null)
  equal(
    checkVersions(
      new Map([
        ['a/0', 'V5_3_3'],
        ['b/0', 'V5_3_3'],
      ]),
    )?.status,
    'ok',
  )
  equal(
    checkVersions(
      new Map([
        ['a/0', 'V5_3_3'],
        ['b/0', 'V4_9_8'],
      ]),
    )?.status,
    'warning',
  )
})

function info(...brokers: [name: string, address: string][]): ClusterInfo {
  const table = new Map(
    brokers.map(([brokerName, address]) => [
      brokerName,
      { brokerName, brokerAddrs: new Map([[0, address]]) },
    ]),
  )
  return { brokerAddrTable: table, clusterAddrTable: new Map() } as unknown as ClusterInfo
}

test('NameServers that know different brokers are a problem', () => {
  const both = info(['broker-a', '10.0.0.1:1'], ['broker-b', '10.0.0.2:1'])
  const one = info(['broker-a', '10.0.0.1:1'])
  equal(checkAgreement([{ address: 'ns1', info: both }]), null)
  equal(
    checkAgreement([
      { address: 'ns1', info: both },
      { address: 'ns2', info: both },
    ])?.status,
    'ok',
  )
  const split = checkAgreement([
    { address: 'ns1', info: both },
    { address: 'ns2', info: one },
  ])
  equal(split?.status, 'problem')
  match(split?.message ?? '', /^ns2 does not list broker-b\/0 10\.0\.0\.2:1$/)
})

test('a broker without a master, and two at one address, are problems', () => {
  const at = (brokerName: string, brokerId: number, address: string) => ({
    clusterName: 'c',
    brokerName,
    brokerId,
    address,
  })
  deepEqual(
    checkMasters([at('a', 0, 'x:1')]).map(({ status }) => status),
    ['ok'],
  )
  match(checkMasters([at('a', 1, 'x:1')])[0]!.message, /has no master/)
  match(
    checkMasters([at('broker-a', 0, 'x:1'), at('brokr-a', 1, 'x:2')])[0]!.hint!,
    /same brokerName as its master; the registered masters are broker-a$/,
  )
  match(
    checkMasters([at('a', 0, 'x:1'), at('b', 0, 'x:1')])[0]!.message,
    /advertised by a\/0 and b\/0/,
  )
})

test('a broker without the write permission is told with the cause, one without a route is not judged', () => {
  const check = (brokerName: string, perm: number | null, config = '6'): Check => {
    const route = perm === null ? null : { queueDatas: [{ brokerName: 'a', perm }] }
    const broker = { brokerName, address: '127.0.0.1:10911' }
    const values = new Map([['brokerPermission', config]])
    return permissionCheck(broker, 't', route as unknown as TopicRouteData, values)
  }
  equal(check('a', 6).status, 'ok')
  equal(check('b', 6).status, 'skipped')
  equal(check('a', null).status, 'skipped')
  const wiped = check('a', 4)
  deepEqual([wiped.status, /broker undrain a`/.test(wiped.hint ?? '')], ['warning', true])
  const configured = check('a', 4, '4')
  match(configured.message, /its brokerPermission is 4/)
  match(configured.hint!, /set-config brokerPermission 6 -b 127\.0\.0\.1:10911/)
})

test('shorter retention is advised only if a file can be deleted', () => {
  const config = new Map([['mappedFileSizeCommitLog', '1000']])
  const runtime = new Map([
    ['commitLogDiskRatio', '0.95'],
    ['commitLogMinOffset', '1000'],
  ])
  match(checkDisk('b', runtime.set('commitLogMaxOffset', '1900'), config).hint!, /or enlarge/)
  match(checkDisk('b', runtime.set('commitLogMaxOffset', '2100'), config).hint!, /or lower/)
})

test('a volume that is too small is a warning while it is still empty', () => {
  const runtime = new Map([
    ['commitLogDiskRatio', '0.01'],
    ['volumeTooSmall', 'too small'],
  ])
  equal(checkDisk('b', runtime).status, 'warning')
})

test('a shorter retention is not advised when it would free no space', () => {
  const hintOf = (more: Record<string, string>): string => {
    const full = { commitLogDiskRatio: '0.95', commitLogMinOffset: '0', commitLogMaxOffset: '9000' }
    return checkDisk('b', new Map(Object.entries({ ...full, ...more }))).hint!
  }
  match(hintOf({ commitLogDirCapacity: 'Total : 10.0 KiB, Free : 0 B.' }), /or lower/)
  match(hintOf({ commitLogDirCapacity: 'Total : 1.0 MiB, Free : 0 B.' }), /by other files/)
  match(hintOf({ commitLogReferencedBy: 'timers' }), /while it is referenced/)
})

test('an address in the range of the NameServer is not called that of a container', () => {
  match(unreachableHint('172.31.0.9:10911', 'b', ['172.31.0.2:9876']), /^check that the broker is/)
})
