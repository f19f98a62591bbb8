import { KVTable, RequestCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import { query } from '../../peers/queries.ts'

const NAMESPACE = 'ORDER_TOPIC_CONFIG'
const TIMEOUT_MS = 3000

/**
 * Copies order configurations between NameServers. They map keys to queues, and are not in any log. Entries that the source
 * lacks are kept, because a NameServer can lose its file. Rejects if a target does not respond.
 */
export async function copyOrderConfig(
  client: Pick<RemotingClient, 'expand' | 'invoke'>,
  sources: readonly string[],
  targets: readonly string[],
): Promise<void> {
  const list = async (server: string): Promise<ReadonlyMap<string, string>> => {
    const request = {
      code: RequestCode.GET_KVLIST_BY_NAMESPACE,
      fields: new Map([['namespace', NAMESPACE]]),
    }
    return (await query(client, server, request, KVTable, TIMEOUT_MS))?.table ?? new Map()
  }
  const tables = await Promise.all((await client.expand(sources)).map(list))
  const wanted = tables.find(({ size }) => size > 0)
  if (wanted === undefined) return
  const update = async (server: string): Promise<void> => {
    const present = await list(server)
    for (const [key, value] of wanted) {
      if (present.get(key) === value) continue
      const fields = new Map(Object.entries({ namespace: NAMESPACE, key, value }))
      const { code, remark } = await client.invoke(
        server,
        { code: RequestCode.PUT_KV_CONFIG, fields },
        TIMEOUT_MS,
      )
      if (code !== 0) throw new Error(`${server} has refused ${key}: ${remark}`)
    }
  }
  await Promise.all((await client.expand(targets)).map(update))
}
