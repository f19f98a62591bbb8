// Starts Kafka as one process that is broker and KRaft controller. Kafka acknowledges a message from the page cache.
import { randomBytes } from 'node:crypto'
import { join } from 'node:path'
import { freePorts, mustRun, RunningProcess } from '../../e2e/harness/processes.ts'
import { writeConf } from '../../e2e/harness/target.ts'
import { Candidate, type CandidateOptions } from './candidate.ts'
import { javaClassPath } from './peer-builds.ts'
import { untilListening } from './until-listening.ts'

const FORMAT_TIMEOUT_MS = 120_000
/** The heap that Kafka's own start script takes. It is fixed, so that it does not grow during a measurement. */
const HEAP = ['-Xms1g', '-Xmx1g']

export async function startKafka({ folder, flush, conf }: CandidateOptions): Promise<Candidate> {
  if (flush === 'sync') throw new Error('Kafka is measured only with asynchronous flush')
  const port = await freePorts(2)
  const controller = `127.0.0.1:${port + 1}`
  const file = writeConf(folder, 'server.properties', {
    'process.roles': 'broker,controller',
    'node.id': 1,
    'controller.quorum.voters': `1@${controller}`,
    'controller.listener.names': 'CONTROLLER',
    listeners: `PLAINTEXT://127.0.0.1:${port},CONTROLLER://${controller}`,
    'log.dirs': join(folder, 'store'),
    'offsets.topic.replication.factor': 1,
    'offsets.topic.num.partitions': 1,
    'group.initial.rebalance.delay.ms': 0,
    // The kernel sizes the socket buffers, as it does for the other candidates.
    'socket.send.buffer.bytes': -1,
    'socket.receive.buffer.bytes': -1,
    // The controller must not fence the broker after the process has been suspended.
    'broker.session.timeout.ms': 3_600_000,
    ...conf,
  })
  const classPath = ['-cp', await javaClassPath('kafka')]
  const clusterId = `--cluster-id=${randomBytes(16).toString('base64url')}`
  const format = ['kafka.tools.StorageTool', 'format', clusterId, '--config', file]
  const args = ['-XX:TieredStopAtLevel=1', ...classPath, ...format]
  await mustRun({ command: 'java', args, timeoutMs: FORMAT_TIMEOUT_MS })
  const startedMs = performance.now()
  const running = new RunningProcess({
    name: 'kafka',
    command: 'java',
    args: [...HEAP, '-XX:+UseG1GC', ...classPath, 'kafka.Kafka', file],
    logFile: join(folder, 'kafka.out'),
  })
  await untilListening(running, port)
  return new Candidate('kafka', port, running, performance.now() - startedMs)
}
