// Compares remoting sends to one Apogee broker: direct, through Apogee's proxy, and through Apache's in cluster mode.
import { join } from 'node:path'
import { startApacheProxy } from '../../e2e/harness/apache.ts'
import { startApogeeProcess } from '../../e2e/harness/apogee.ts'
import { startNamesrv } from '../../e2e/harness/name-server.ts'
import { freePorts, type RunningProcess } from '../../e2e/harness/processes.ts'
import { createTopic, waitForRoute } from '../../e2e/harness/raw-client.ts'
import { CLUSTER_NAME } from '../../e2e/harness/target.ts'
import { Candidate } from '../candidates/candidate.ts'
import { APACHE_HEAP, startCandidate, withProfile } from '../candidates/start-candidate.ts'
import { type Row, rowOf, type Samples } from '../report/result.ts'
import { compareSends, type Server } from '../turns/raw-sends.ts'
import type { BenchOptions, Outcome, Scenario } from './scenario.ts'
import { SHAPES, selectedShapes } from './send.ts'

const LOAD = { topic: 'BenchTopic', queues: 4, 'name-broker': 1 }
/** Apache's comes first, because the others would close connections that are idle during its warm-up. */
const PROXIES = ['apache', 'apogee'] as const
const NOTE = 'CPU time and memory are those of the proxy, and for `direct` those of the broker'

async function startProxy(
  name: (typeof PROXIES)[number],
  namesrvAddr: string,
  { folder, pin, profileFolder }: BenchOptions,
): Promise<Candidate> {
  const dir = join(folder, `${name}-proxy`)
  const grpcPort = await freePorts(2)
  const port = grpcPort + 1
  const startedMs = performance.now()
  let running: RunningProcess
  if (name === 'apache') {
    running = await startApacheProxy(dir, { port: grpcPort, namesrvAddr, fixedHeap: APACHE_HEAP })
  } else {
    const ports = ['--port', String(grpcPort), '--set', `remotingListenPort=${port}`]
    const start = () => startApogeeProcess('proxy', ['-n', namesrvAddr, ...ports], dir)
    running = (await withProfile(profileFolder, start)).running
  }
  const candidate = new Candidate(name, port, running, performance.now() - startedMs)
  if (pin) candidate.pinToServerCores()
  return candidate
}

/** No process is suspended between its turns, because a proxy would then conclude that the broker is down. */
function serverOf(name: string, candidate: Candidate): Server {
  return { name, target: () => Promise.resolve(candidate) }
}

function rowOfShape(shape: string, samples: Samples): Row | null {
  const rate = (name: string): number | null => samples.median(name, shape, 'perSecond')
  const measure = `sends through the proxy, ${shape}, against apache`
  const goal = { measure, unit: '/s', atLeast: 2, aim: 2, better: 'higher' } as const
  return rowOf(goal, rate('apogee'), rate('apache'))
}

async function run(options: BenchOptions, samples: Samples): Promise<Outcome> {
  await using cleanup = new AsyncDisposableStack()
  const namesrv = await startNamesrv('apogee', join(options.folder, 'namesrv'))
  cleanup.defer(() => namesrv.kill())
  const broker = await startCandidate('apogee', {
    flush: 'async',
    folder: join(options.folder, 'broker'),
    pin: options.pin,
    profileFolder: null,
    // The harness configures Apache's proxy for this cluster.
    conf: { namesrvAddr: namesrv.address, brokerClusterName: CLUSTER_NAME },
  })
  cleanup.defer(() => broker.stop())
  // Apache's proxy rejects sends to a topic without a type.
  await createTopic(broker.address, LOAD.topic, LOAD.queues, { attributes: '+message.type=NORMAL' })
  await waitForRoute(namesrv.address, LOAD.topic)
  const servers: Server[] = []
  for (const name of PROXIES.filter((one) => options.candidates.includes(one))) {
    const candidate = await startProxy(name, namesrv.address, options)
    cleanup.defer(() => (name === 'apache' ? candidate.kill() : candidate.stop()))
    servers.push(serverOf(name, candidate))
  }
  servers.push(serverOf('direct', broker))
  const shapes = selectedShapes(options, SHAPES.slice(0, 2))
  for (const shape of shapes) await compareSends(servers, { ...LOAD, ...shape }, options, samples)
  return { rows: shapes.map(({ shape }) => rowOfShape(shape, samples)), notes: [NOTE] }
}

export const proxy: Scenario = {
  name: 'proxy',
  summary: "remoting sends: direct, through Apogee's proxy and through Apache's",
  run,
}
