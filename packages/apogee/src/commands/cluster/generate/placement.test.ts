import { deepEqual, equal, ok } from 'node:assert/strict'
import { test } from 'node:test'
import { layOut, portsOf } from './layout.ts'
import { type GivenOptions, type Options, resolveOptions } from './options.ts'
import { type Placement, placeServers } from './placement.ts'

const SHAPES: readonly GivenOptions[] = [
  { mode: 'multi-master' },
  { mode: 'sync-replica' },
  { mode: 'async-replica', slaves: 2, standbyHosts: ['dr1', 'dr2'] },
  { mode: 'raft', standbyHosts: ['dr1'], proxyPort: 8080 },
  { mode: 'raft', witness: true },
]

function hostNames(count: number): string[] {
  return Array.from({ length: count }, (_, index) => `mq${index}`)
}

function checkSeparation(options: Options, placement: Placement): void {
  const layout = layOut(options, placement)
  for (const { hosts } of placement.primary.sets) equal(new Set(hosts).size, hosts.length)
  for (const machine of layout.machines) {
    const ports = portsOf(layout, machine).map(([, port]) => port)
    ok(ports.length > 0)
    equal(new Set(ports).size, ports.length)
  }
}

function spreadOf(hosts: readonly string[], used: readonly string[]): number {
  const counts = hosts.map((host) => used.filter((one) => one === host).length)
  return Math.max(...counts) - Math.min(...counts)
}

test('masters and brokers are spread evenly, and replicas and ports never collide', () => {
  for (const shape of SHAPES) {
    for (let count = 3; count <= 8; count++) {
      for (let masters = 1; masters <= 17; masters++) {
        const options = resolveOptions({ ...shape, hosts: hostNames(count), masters }, null)
        const placement = placeServers(options, null)
        const { sets } = placement.primary
        const dataHosts = shape.witness ? options.hosts.slice(0, -1) : options.hosts
        const about = JSON.stringify(options)
        checkSeparation(options, placement)
        ok(
          spreadOf(
            dataHosts,
            sets.map(({ hosts }) => hosts[0]!),
          ) <= 1,
          about,
        )
        ok(
          spreadOf(
            dataHosts,
            sets.flatMap(({ hosts }) => hosts),
          ) <= 1,
          about,
        )
      }
    }
  }
})

test('a growing cluster keeps every server in its place, and uses the new host first', () => {
  for (const shape of SHAPES) {
    let options = resolveOptions({ ...shape, hosts: hostNames(3), masters: 3 }, null)
    let placement = placeServers(options, null)
    for (let count = 4; count <= 9; count++) {
      const before = placement
      options = resolveOptions({ hosts: hostNames(count).reverse(), masters: count }, options)
      placement = placeServers(options, before)
      checkSeparation(options, placement)
      for (const site of ['primary', 'standby'] as const) {
        deepEqual(placement[site].sets.slice(0, -1), before[site].sets)
        deepEqual(placement[site].nameservers, before[site].nameservers)
      }
      equal(placement.primary.sets.at(-1)!.hosts[0], `mq${count - 1}`)
    }
  }
})
