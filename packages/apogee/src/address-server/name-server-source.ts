import { isAddressServerUrl } from '@apogee/base'
import { NameServerPoller, type PollerDeps } from './name-server-poller.ts'

/** The NameServers of a proxy or console. */
export type NameServerSource = Pick<NameServerPoller, 'addresses' | 'notReady' | 'stop'>

/** `configured` is a list of addresses, or one URL. For a URL, resolves after the first request, even if it fails. */
export async function openNameServers(
  configured: readonly string[],
  deps: PollerDeps,
): Promise<NameServerSource> {
  const [url = ''] = configured
  if (!isAddressServerUrl(url)) return { addresses: configured, notReady: () => null, stop() {} }
  const poller = new NameServerPoller(url, deps)
  await poller.start()
  return poller
}
