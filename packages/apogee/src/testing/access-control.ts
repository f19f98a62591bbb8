import { AccessControl } from '@apogee/access'
import { silentLogger } from '@apogee/base'
import { BrokerConfig, type BrokerConfigValues } from '@apogee/broker'
import { nodeEnv } from '@apogee/env/node'

/** Returns the access control of a broker in DefaultCluster that has no users yet, and the values that it reads. */
export function accessControlOf(given: Partial<BrokerConfigValues> = {}): {
  control: AccessControl
  values: BrokerConfigValues
} {
  const { values } = BrokerConfig.of({
    authenticationEnabled: true,
    authorizationEnabled: true,
    ...given,
  })
  const clusterNames = (): string[] => [values.brokerClusterName]
  const control = new AccessControl(values, {
    clock: nodeEnv().clock,
    log: silentLogger,
    clusterNames,
  })
  return { control, values }
}
