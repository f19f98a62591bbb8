// An address server is an HTTP server that returns the list of NameServers.

const DEFAULT_PORT = 8080
export const DEFAULT_SUBGROUP = 'nsaddr'

/**
 * Whether the text is one HTTP or HTTPS URL with a path and without credentials, which would appear in logs. The path is
 * required because RocketMQ's clients read `http://host:port` as the address of a NameServer.
 */
export function isAddressServerUrl(text: string): boolean {
  return /^https?:\/\/[^\s;/?#@]+\/[^\s;]+$/.test(text) && URL.canParse(text)
}

/** Returns the URL that RocketMQ's clients request for a domain (`host` or `host:port`) and a subgroup. */
export function addressServerUrl(domain: string, subgroup: string): string {
  const port = /:\d+(?:\/|$)/.test(domain) ? '' : `:${DEFAULT_PORT}`
  return `http://${domain}${port}/rocketmq/${subgroup}`
}
