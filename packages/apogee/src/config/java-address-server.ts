import { javaProperties } from './java-properties.ts'
import type { Flag } from './sources.ts'

const KEYS = [
  ['rocketmq.namesrv.domain', 'rmqAddressServerDomain'],
  ['rocketmq.namesrv.domain.subgroup', 'rmqAddressServerSubGroup'],
] as const

/** Returns the Java properties for an address server as broker settings. Throws CONFIG_UNREADABLE. */
export function javaAddressServer(environment: Readonly<NodeJS.ProcessEnv>): Flag[] {
  const properties = javaProperties(environment)
  return KEYS.flatMap(([property, key]) => {
    const found = properties.get(property)
    if (found === undefined || found.value === '') return []
    return { key, value: found.value, flag: found.variable }
  })
}
