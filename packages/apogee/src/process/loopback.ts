/** Returns an address at which this process reaches its own servers. */
export function loopback(host: string): string {
  if (host === '::') return '[::1]'
  return host === '0.0.0.0' ? '127.0.0.1' : host
}
