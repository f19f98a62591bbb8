// An address server is an HTTP server that returns the list of NameServers.

const DEFAULT_PORT = 8080
const DEFAULT_SUBGROUP = 'nsaddr'

/**
 * Whether the text is one HTTP or HTTPS URL with a path and without credentials, which would appear in logs. The path is
 * required because RocketMQ's clients read `http://host:port` as the address of a NameServer.
 */
export function isAddressServerUrl(text: string): boolean {
  return /^https?:\/\/[^\s;/?#@]+\/[^\s;]+$/.test(text) && URL.canParse(text)
}

/** Returns the URL that RocketMQ's clients request for a domain (`host` or `host:port`); null if it is not valid. */
export function addressServerUrl(domain: string, subgroup: string = ''): string | null {
  const port = /:\d+(?:\/|$)/.test(domain) ? '' : `:${DEFAULT_PORT}`
  const url = `http://${domain}${port}/rocketmq/${subgroup || DEFAULT_SUBGROUP}`
  return domain !== '' && !domain.includes('://') && isAddressServerUrl(url) ? url : null
}
