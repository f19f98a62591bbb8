// The keys that switch access control on, for the servers of both products.
import type { Keys } from '../harness/raw-client.ts'
import type { BrokerConf } from '../harness/target.ts'

export const ADMIN: Keys = { accessKey: 'admin', secretKey: 'password-of-the-admin' }
export const INNER: Keys = { accessKey: 'servers', secretKey: 'password-of-the-servers' }

/** These four keys are all that a server of Apogee needs. */
export const accessConf: BrokerConf = {
  authenticationEnabled: true,
  authorizationEnabled: true,
  initAuthenticationUser: JSON.stringify({ username: ADMIN.accessKey, password: ADMIN.secretKey }),
  innerClientAuthenticationCredentials: JSON.stringify(INNER),
}

const AUTH = 'org.apache.rocketmq.auth'
const PROXY_AUTH = 'org.apache.rocketmq.proxy.auth'

/** Apache's broker also needs the classes that store users and rules. Apogee's accepts their names. */
export const brokerAccessConf: BrokerConf = {
  ...accessConf,
  authenticationMetadataProvider: `${AUTH}.authentication.provider.LocalAuthenticationMetadataProvider`,
  authorizationMetadataProvider: `${AUTH}.authorization.provider.LocalAuthorizationMetadataProvider`,
}

/** Apache's proxy reads users and rules from its broker. */
export const apacheProxyAccessConf: BrokerConf = {
  authenticationEnabled: true,
  authorizationEnabled: true,
  authenticationMetadataProvider: `${PROXY_AUTH}.ProxyAuthenticationMetadataProvider`,
  authorizationMetadataProvider: `${PROXY_AUTH}.ProxyAuthorizationMetadataProvider`,
  innerClientAuthenticationCredentials: JSON.stringify(INNER),
}
