import { isAddressServerUrl, type Logger } from '@apogee/base'
import { NameServerPoller } from './name-server-poller.ts'
import { anyNameServerResponds, type ProbeDeps } from './probe-name-servers.ts'

/** The NameServers of a proxy or console. */
export type NameServerSource = Pick<NameServerPoller, 'addresses' | 'notReady' | 'stop'>

/** `configured` is a list of addresses, or one URL. For a URL, resolves after the first request, even if it fails. */
export async function openNameServers(
  configured: readonly string[],
  deps: ProbeDeps & { log: Logger },
): Promise<NameServerSource> {
  const [url = ''] = configured
  if (!isAddressServerUrl(url)) return { addresses: configured, notReady: () => null, stop() {} }
  const poller = new NameServerPoller(url, { clock: deps.env.clock, log: deps.log })
  poller.isUsable = (addresses) => anyNameServerResponds(addresses, deps)
  await poller.start()
  return poller
}
