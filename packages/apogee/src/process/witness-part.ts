import { flushCompileCache } from 'node:module'
import { setFlagsFromString } from 'node:v8'
import { Witness } from '@apogee/broker'
import { parseAddress } from '@apogee/remoting'
import type { BrokerSettings, BrokerSources } from '../config/broker-settings.ts'
import { type BrokerPartDeps, reloader, withCode } from './broker-part.ts'
import { fillOwnCredentials, logOwnCredentials } from './own-credentials.ts'
import { withReplicationAddress } from './replication-address.ts'
import { NO_PART, type Part } from './server-process.ts'

/** Starts a witness. SIGHUP reloads its file. Rejects with RAFT_BIND_FAILED and the codes of Witness.start. */
export async function startWitness(
  { config, entries }: BrokerSettings,
  sources: BrokerSources,
  deps: BrokerPartDeps,
): Promise<Part> {
  const { log, shutdown } = deps
  const { values } = config
  if (fillOwnCredentials(values) && values.haSharedSecret === '') logOwnCredentials(log, false)
  const env = { ...deps.env, net: await withReplicationAddress(values, deps.env.net, log) }
  const failed = (err: Error): void => {
    log.error({ event: 'witness_failed', err }, 'The witness cannot save its state, so it exits')
    deps.failed()
  }
  const witness = new Witness(config, { env, log, failed, watchesDisk: true })
  await witness.start().catch((error: unknown) => {
    throw withCode(error)
  })
  shutdown.onReload(reloader(() => config, entries, sources, deps))
  // A stream of marks would grow V8's young generation. Code that is cached after a flag change is not reused.
  flushCompileCache()
  setFlagsFromString('--semi-space-growth-factor=1')
  const { access, address, node } = witness
  const { brokerClusterName: cluster, brokerName } = values
  const labels = { cluster, node_type: 'broker', node_id: brokerName }
  return {
    ...NO_PART,
    name: `witness ${brokerName}`,
    access,
    addresses: [{ what: 'raft', address }],
    startLine: `The broker[${brokerName}, ${address}] boot success. It is a witness`,
    host: values.bindAddress,
    ports: { ha: parseAddress(address)!.port },
    store: values.storePathRootDir,
    notReady: () => witness.notReady,
    metrics: () => [
      { name: 'apogee_raft_witness_mark_bytes', type: 'gauge', labels, value: node!.mark.end },
    ],
    stop: () => witness.stop(),
  }
}
