import { silentLogger } from '@apogee/base'
import type { Env } from '@apogee/env'
import { RequestCode, ResponseCode, SystemTopic } from '@apogee/protocol'
import { RemotingClient } from '@apogee/remoting'
import type { ConnectTls } from '../tls/tls-net.ts'

const TIMEOUT_MS = 3000

export interface ProbeDeps {
  readonly env: Env
  readonly clientTls?: ConnectTls | null | undefined
}

/** Whether a NameServer responds at any of the addresses. A broker does not support the request. */
export async function anyNameServerResponds(
  addresses: readonly string[],
  { clientTls, env }: ProbeDeps,
): Promise<boolean> {
  const client = new RemotingClient(clientTls ? { tls: clientTls } : {}, { env, log: silentLogger })
  const fields = new Map([['topic', SystemTopic.AUTO_CREATE_TOPIC_KEY]])
  const request = { code: RequestCode.GET_ROUTEINFO_BY_TOPIC, fields }
  const outcomes = await Promise.allSettled(
    addresses.map((address) => client.invoke(address, request, TIMEOUT_MS)),
  )
  await client.close()
  return outcomes.some(
    (one) =>
      one.status === 'fulfilled' && one.value.code !== ResponseCode.REQUEST_CODE_NOT_SUPPORTED,
  )
}
