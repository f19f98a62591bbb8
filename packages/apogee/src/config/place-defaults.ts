// Defaults that follow from where a server runs: in Apogee's image, or under a memory limit.
import { existsSync } from 'node:fs'
import { totalmem } from 'node:os'
import { type ConfigTable, serverLimitKeys } from '@apogee/remoting'
import { type Flag, isDropIn, isInContainer } from './sources.ts'

/** The defaults of all buffers suit this much memory. */
const AMPLE_BYTES = 2 ** 30

/** Returns the memory of the machine, or the lower limit of the process's cgroup: a container's, or systemd's MemoryMax. */
export function usableMemoryBytes(): number {
  // Without a limit, Node returns 0 or a huge number.
  return Math.min(totalmem(), process.constrainedMemory() || Number.POSITIVE_INFINITY)
}

/** Returns the defaults for the keys of `table`. Every other source wins over them. */
export function placeDefaults(
  table: ConfigTable,
  environment: NodeJS.ProcessEnv,
  memoryBytes: number = usableMemoryBytes(),
): Flag[] {
  const defaults = [
    ...Object.entries(containerValues(environment)).map(([key, value]) => {
      return { key, value, flag: 'APOGEE_CONTAINER' }
    }),
    ...(isDropIn(environment) ? [dropInPort(table)] : []),
    ...memoryDefaults(memoryBytes),
  ]
  return defaults.filter(({ key }) => table.get(key)?.effect === 'used')
}

function containerValues(environment: NodeJS.ProcessEnv): Record<string, string> {
  if (!isInContainer(environment)) return {}
  const { HOME: home = '', ROCKETMQ_HOME: rocketmqHome = '' } = environment
  const brokerConfigPath = `${rocketmqHome}/conf/broker.conf`
  // A NameServer writes into the store, which is the one volume of the image, unless RocketMQ's folder is mounted.
  const kept = existsSync(`${home}/namesrv`) ? `${home}/namesrv` : `${home}/store/namesrv`
  return {
    // Published ports lead to the address of the container, even when the broker advertises 127.0.0.1.
    bindAddress: '0.0.0.0',
    httpHost: '0.0.0.0',
    kvConfigPath: `${kept}/kvConfig.json`,
    ...(existsSync(brokerConfigPath) ? { brokerConfigPath } : {}),
  }
}

/** Apache's proxy serves both protocols on 8080. Its broker has no gRPC port, so a proxy beside it can take 8081. */
function dropInPort(table: ConfigTable): Flag {
  return table.get('proxyMode') === undefined
    ? { key: 'grpcServerPort', value: '-1', flag: 'mqbroker' }
    : { key: 'remotingListenPort', value: '8080', flag: 'mqproxy' }
}

function memoryDefaults(memoryBytes: number): Flag[] {
  if (memoryBytes >= AMPLE_BYTES) return []
  const { default: ample, min } = serverLimitKeys.connectionMemoryMax
  const bytes = Math.max(min, Math.floor((ample * memoryBytes) / AMPLE_BYTES))
  return [{ key: 'connectionMemoryMax', value: String(bytes), flag: 'memory limit' }]
}
