import type { Timer } from '@apogee/env'
import {
  ApogeeRequestCode,
  encodeHeader,
  PROXY_REGISTRATION_INTERVAL_MS,
  type ProxyAddresses,
  RegisterProxyHeader,
} from '@apogee/protocol'
import { RemotingClient, type ServerSigner } from '@apogee/remoting'
import type { PartDeps } from './server-process.ts'

const TIMEOUT_MS = 3000

/**
 * Keeps a standalone proxy registered with every NameServer, for the console and `doctor`. Failures do not affect its
 * clients, and Apache's NameServers always reject the request. Returns a function that ends the registration.
 */
export function registerProxy(
  proxy: ProxyAddresses & { unsupportedSettings: string },
  nameServers: () => readonly string[],
  { clientTls, env, log }: PartDeps,
  signer: ServerSigner | null,
): () => Promise<void> {
  const client = new RemotingClient(clientTls ? { tls: clientTls } : {}, { env, log, signer })
  const request = {
    code: ApogeeRequestCode.REGISTER_PROXY,
    fields: encodeHeader(RegisterProxyHeader, proxy),
  }
  let timer: Timer
  const register = (): void => {
    timer = env.clock.after(PROXY_REGISTRATION_INTERVAL_MS, register)
    client
      .expand(nameServers())
      .then((all) => Promise.all(all.map((address) => client.invoke(address, request, TIMEOUT_MS))))
      .catch((err: unknown) => {
        log.debug(
          { event: 'proxy_registration_failed', err },
          'The proxy could not register with a NameServer',
        )
      })
  }
  register()
  return () => {
    timer.cancel()
    return client.close()
  }
}
