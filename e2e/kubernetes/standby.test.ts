// Tests of the chart's values for a second site and for the stop check. They need helm, but no control plane.
import { doesNotMatch, equal, match, rejects } from 'node:assert/strict'
import { test } from 'node:test'
import { find, render, warnings } from './templates.ts'

const PEERS = 'standby.peers[0]=192.0.2.0/24'
const OF = 'standby.of=mq.example.com:9876'
const SECRET = 'accessControl.existingSecret=keys'

test('both sites admit the other one at the replication port, and only the standby follows', async () => {
  for (const settings of [[PEERS], [PEERS, OF, SECRET]]) {
    const objects = await render(settings)
    const config = JSON.stringify(find(objects, 'ConfigMap', '-config'))
    match(config, /haAllowedPeers=mq-apogee-brokers[\w.]+,192\.0\.2\.0\/24/)
    equal(config.includes('standbyOf=mq.example.com:9876'), settings.includes(OF))
    match(JSON.stringify(find(objects, 'StatefulSet', '-raft-a')), /"containerPort":10912/)
  }
})

test('a standby site that could not work is refused', async () => {
  await rejects(render([OF, SECRET]), /requires standby.peers/)
  await rejects(render([OF, PEERS]), /requires accessControl.existingSecret/)
  await rejects(render([OF, PEERS, SECRET, 'witness.enabled=true']), /cannot be used with witness/)
  await rejects(render([PEERS, 'broker.config.haAllowedPeers=::1']), /would replace/)
  await rejects(render([PEERS, SECRET, 'standby.of=no-port']), /schema/)
})

test('the stop check precedes the handover, within the grace period', async () => {
  const { spec } = find(await render(['stopCheckSeconds=300']), 'StatefulSet', '-raft-a').spec
    .template
  match(
    spec.containers[0]!.lifecycle.preStop.exec.command.at(-1)!,
    /can-stop \S+ --wait 300 --allow last-master; kill -USR2 1 && sleep 32$/,
  )
  equal(spec['terminationGracePeriodSeconds'], 112 + 320)
  doesNotMatch(JSON.stringify(await render([])), /can-stop/)
  match(
    (await warnings(['stopCheckSeconds=300', 'mode=single'])).join(),
    /stopCheckSeconds has no effect/,
  )
})
