import { KVTable, RequestCode } from '@apogee/protocol'
import type { RemotingClient } from '@apogee/remoting'
import { query } from '../../peers/queries.ts'

const TIMEOUT_MS = 2000

/** The key of the runtime info for MessageStore.expiredBelow. */
export const EXPIRED_BELOW_KEY = 'commitLogExpiredBelow'

/** Resolves to the offset below which a broker's retention has deleted its log; 0 if it does not report one. */
export async function askExpiredBelow(
  client: Pick<RemotingClient, 'invoke'>,
  address: string | null,
): Promise<number> {
  const request = { code: RequestCode.GET_BROKER_RUNTIME_INFO }
  const runtime =
    address === null ? null : await query(client, address, request, KVTable, TIMEOUT_MS)
  return Number(runtime?.table.get(EXPIRED_BELOW_KEY)) || 0
}
