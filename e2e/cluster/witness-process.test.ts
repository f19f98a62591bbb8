// A witness as a server process: ports, probes, signals, security, and `apogee cluster`.

import { deepEqual, doesNotMatch, equal, match, rejects } from 'node:assert/strict'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { issue } from 'apogee/testing'
import { apogeeCommand } from '../harness/apogee.ts'
import type { BrokerNode } from '../harness/broker-node.ts'
import { apogeeBin } from '../harness/builds.ts'
import { freePorts, temporaryFolder } from '../harness/processes.ts'
import { RawClient } from '../harness/raw-client.ts'
import { until } from '../harness/until.ts'
import {
  get,
  type Members,
  prepareGroup,
  run,
  startGroup,
  untilAnswers,
  untilLeads,
  WAIT_MS,
} from './witness-steps.ts'

const logOf = ({ outputFile }: BrokerNode): string => readFileSync(outputFile, 'utf8')

test('a witness serves only its Raft and HTTP ports [full]', async (t) => {
  const group = await prepareGroup(t)
  const witness = group.nodes[2]!
  witness.command = [join(dirname(apogeeBin), 'mqbroker.js'), '--enable-proxy']
  await witness.start()
  await untilAnswers(witness, '/livez', /^200/)
  await untilAnswers(witness, '/readyz', /^503.*has no leader/)
  await startGroup(group)
  await untilAnswers(
    witness,
    '/metrics',
    /^apogee_raft_witness_mark_bytes\{.*node_id="broker-a".*\} [1-9]/m,
  )
  equal((await get(witness, '/console/')).status, 404)
  for (const offset of [-2, -1, 0])
    await rejects(RawClient.connect(`127.0.0.1:${witness.port + offset}`))
  match(logOf(witness), /serves no clients, gRPC or console/)
  process.kill(witness.pid, 'SIGHUP')
  await until('the reload', WAIT_MS, () => logOf(witness).includes('config_reloaded'))
  await witness.stop()
  deepEqual(
    readdirSync(witness.storeDir).filter((name) => !name.startsWith('lock')),
    ['apogee.raft', 'raft'],
  )
  await rejects(
    apogeeCommand(['start', '--namesrv-port', '0', '-c', witness.writeConf()]),
    /is a witness: run it with/,
  )
})

test('only a data member can bootstrap a group [full]', async (t) => {
  const group = await prepareGroup(t)
  const [member, , witness] = group.nodes as Members
  witness.set({ dLegerBootstrap: true })
  match(await apogeeCommand(['config', 'check', witness.writeConf()]), /no effect on a witness/)
  await witness.start()
  await member.start()
  const graceEndMs = performance.now() + 5000
  await until('the grace period ends', WAIT_MS, () => performance.now() > graceEndMs)
  await untilAnswers(member, '/readyz', /RAFT_BOOTSTRAP_WAITING/)
  await member.stop()
  member.set({ dLegerBootstrap: true })
  await member.start()
  await untilLeads(group, member)
})

const secret = (secretKey: string) => ({
  innerClientAuthenticationCredentials: JSON.stringify({ accessKey: 'apogee-server', secretKey }),
})

test('a group with access control and TLS fails over during a secret rotation [full]', async (t) => {
  const conf = {
    authenticationEnabled: true,
    authorizationEnabled: true,
    initAuthenticationUser: JSON.stringify({ username: 'admin', password: 'admin-password' }),
    ...secret('a'.repeat(32)),
  }
  const keys = { accessKey: 'admin', secretKey: 'admin-password' }
  const group = await prepareGroup(t, { conf, namesrvConf: conf, keys })
  const file = (name: string, text: string): string => {
    writeFileSync(join(group.options.dir, name), text)
    return join(group.options.dir, name)
  }
  const issuer = issue('ca', { isCa: true })
  const { cert, key } = issue('server', { issuer })
  const tls = ['--tls-cert', file('cert.pem', cert), '--tls-key', file('key.pem', key)]
  const witness = group.nodes[2]!
  for (const member of group.nodes) member.command.push(...tls)
  witness.command.push('--tls-mode', 'enforcing', '--tls-peer-ca', file('ca.pem', issuer.cert))
  group.set({ useTLS: true })
  const { follower, leader } = await startGroup(group)
  await untilAnswers(witness, '/metrics', /^200/)

  await witness.stop()
  // It needs no ACL 1.0 files.
  witness.set({ ...secret('b'.repeat(32)), aclEnable: true })
  await witness.start()
  await until('a refusal', WAIT_MS, () => logOf(witness).includes('RAFT_PROOF_WRONG'))
  equal((await get(witness, '/readyz')).status, 503)
  await witness.stop()
  const rotated = await run(group, 'access rotate apogee-server -o json')
  witness.set(secret(/"password": "(.+?)"/.exec(rotated)![1]!))
  await startGroup(group)
  await leader.kill()
  await untilLeads(group, follower)
  doesNotMatch(logOf(follower), /tls_peer_plain/)
})

test('apogee cluster runs a secured group with a witness [full]', async (t) => {
  const dir = temporaryFolder('witness-cluster')
  const cluster = (line: string): Promise<string> =>
    apogeeCommand(['cluster', ...line.split(' '), '--dir', join(dir, 'c')], {
      XDG_CONFIG_HOME: dir,
    })
  await rejects(cluster('start --mode single --witness'), /--witness requires --mode raft/)
  const start = `start --mode raft --witness --slaves 1 --secure --detach --base-port ${await freePorts(45)}`
  t.after(() => cluster('stop'))
  await cluster(start)
  match(await cluster('status'), /broker-a\/n2 +witness +running .* (yes|true)/)
  match(await cluster('kill witness'), /n2 is killed/)
  match(await cluster('status'), /witness +killed .* (no|false)/)
  await cluster('start witness')
  await cluster('kill leader')
  await until('a leader', WAIT_MS, async () => /leader +running/.test(await cluster('status')))
  await cluster('stop')
  await cluster(start)
  match(await cluster('status'), /follower +running/)
})
