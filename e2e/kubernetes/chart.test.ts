// Tests the Helm chart on a Kubernetes cluster with several nodes. All tests are in one file, because they share it.
import { deepEqual } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { describe, test } from 'node:test'
import { Cluster } from './cluster/cluster.ts'
import { KUBELET_SYSCTLS } from './cluster/node.ts'
import { testHungServers, testStartingServers } from './hung-servers.ts'
import { testNodeFailures } from './node-failures.ts'
import { testOtherShapes } from './other-shapes.ts'
import { testProcedures, testUpgrades } from './procedures.ts'
import { testRaftRelease } from './raft-release.ts'
import { defineMonitoringKinds, testRendering } from './rendering.ts'
import { testStandbySite } from './standby-site.ts'

const sysctlsBefore = readSysctls()
const cluster = await Cluster.start()
await defineMonitoringKinds(cluster)

// A release spends most of its time waiting for its pods, so several run side by side.
describe('tests that allow failed sends', { concurrency: 3 }, () => {
  describe('procedures', { concurrency: 3 }, () => testProcedures(cluster))
  describe('hung servers', { concurrency: 1 }, () => testHungServers(cluster))
  // Even a dry run fails if its node ports are allocated, so rendering comes before the release that uses them.
  describe('topologies', { concurrency: 1 }, () => {
    describe('rendering', () => testRendering(cluster))
    describe('the other shapes', () => testOtherShapes(cluster))
    describe('starting servers', () => testStartingServers(cluster))
  })
  describe('two sites', () => testStandbySite(cluster))
})
// With more than two releases, starting pods can starve a Raft leader of CPU time, and the election fails sends.
describe('tests that allow no failed send', { concurrency: 2 }, () => {
  describe('a Raft group', { concurrency: 1 }, () => testRaftRelease(cluster))
  describe('upgrades', { concurrency: 1 }, () => testUpgrades(cluster))
})
describe('node failures', () => testNodeFailures(cluster))

test("the kubelets leave the machine's kernel settings unchanged", () => {
  deepEqual(readSysctls(), sysctlsBefore)
})

function readSysctls(): string[] {
  return Object.keys(KUBELET_SYSCTLS).map(
    (name) => `${name}=${readFileSync(`/proc/sys/${name}`, 'utf8')}`,
  )
}
