import { deepEqual, equal } from 'node:assert/strict'
import { test } from 'node:test'
import { brokerSettings } from '../../config/broker-settings.ts'
import { testFolder } from '../../testing/mod.ts'
import { checkFits } from './check-fits.ts'
import { CLUSTER_MODES, clusterShape, planNodes, portBase, portsOf } from './cluster-plan.ts'
import { findRunningNodes } from './find-node.ts'
import { confValues, readNodes, writeNodes } from './node-folders.ts'
import { NodeProcess } from './node-process.ts'

for (const mode of CLUSTER_MODES) {
  test(`${mode} with --standby has valid files, distinct ports and separate NameServers`, async (t) => {
    const dir = testFolder(t)
    const planned = planNodes(clusterShape(mode, { standby: true }), portBase(20_000))
    equal(new Set(portsOf(planned)).size, portsOf(planned).length)
    writeNodes(dir, planned, [])
    const nodes = readNodes(dir)
    checkFits(dir, nodes, { dir, mode, standby: true, nameservers: 1, basePort: 20_000, set: [] })
    for (const { conf: path } of nodes.filter(({ kind }) => kind === 'broker'))
      deepEqual(brokerSettings({ path, flags: [], environment: {} }).problems, [])
    const [namesrv, standby] = await findRunningNodes(
      nodes.map((node) => new NodeProcess(node)),
      'site-2',
    )
    const values = confValues(standby!.node.conf)
    deepEqual(
      [values.get('namesrvAddr'), values.get('standbyOf')],
      [namesrv!.address, '127.0.0.1:20000'],
    )
  })
}
