import {
  AddWritePermOfBrokerRequestHeader,
  AddWritePermOfBrokerResponseHeader,
  DeleteKVConfigRequestHeader,
  formatPropertiesText,
  GetKVConfigRequestHeader,
  GetKVConfigResponseHeader,
  GetKVListByNamespaceRequestHeader,
  KVTable,
  PutKVConfigRequestHeader,
  RequestCode,
  WipeWritePermOfBrokerRequestHeader,
  WipeWritePermOfBrokerResponseHeader,
} from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import { type AdminTransport, headerOf } from '../transport/admin-transport.ts'
import { type Answers, askEach } from './answers.ts'
import { configAt, requireApplied } from './server-config.ts'

/** The answer of one NameServer. */
export interface OfNamesrv<T> {
  /** "host:port". */
  readonly namesrvAddr: string
  readonly value: T
}

/** The namespace of NameServers for the queues of ordered topics (Java: NamesrvUtil.NAMESPACE_ORDER_TOPIC_CONFIG). */
export const ORDER_NAMESPACE = 'ORDER_TOPIC_CONFIG'

/**
 * Reads and changes the KV configuration of NameServers, their own configuration, and the write permission of brokers in
 * the routes. NameServers do not talk to one another, so a change goes to each of them.
 */
export class NamesrvOperations {
  private readonly transport: AdminTransport

  constructor(transport: AdminTransport) {
    this.transport = transport
  }

  /** Sets a key-value entry on every NameServer (PUT_KV_CONFIG). */
  putKv(namespace: string, key: string, value: string): Promise<Answers<OfNamesrv<null>>> {
    return this.each(async (address) => {
      await this.transport.call(address, {
        code: RequestCode.PUT_KV_CONFIG,
        header: PutKVConfigRequestHeader,
        values: { namespace, key, value },
      })
      return null
    })
  }

  /** Returns the value of a key-value entry (GET_KV_CONFIG). Rejects with ADMIN_KEY_NOT_FOUND. */
  async getKv(namespace: string, key: string): Promise<string> {
    const response = await this.transport.askNamesrv({
      code: RequestCode.GET_KV_CONFIG,
      header: GetKVConfigRequestHeader,
      values: { namespace, key },
    })
    const { value } = headerOf(GetKVConfigResponseHeader, response, 'the NameServer')
    if (value !== null) return value
    const message = `no key ${key} in namespace ${namespace}`
    throw new AdminError(AdminErrorCode.KEY_NOT_FOUND, message)
  }

  /** Deletes a key-value entry, if it exists, from every NameServer (DELETE_KV_CONFIG). */
  deleteKv(namespace: string, key: string): Promise<Answers<OfNamesrv<null>>> {
    return this.each(async (address) => {
      await this.transport.call(address, {
        code: RequestCode.DELETE_KV_CONFIG,
        header: DeleteKVConfigRequestHeader,
        values: { namespace, key },
      })
      return null
    })
  }

  /**
   * Returns the key-value entries of a namespace (GET_KVLIST_BY_NAMESPACE). Rejects with ADMIN_KEY_NOT_FOUND for a
   * namespace without keys.
   */
  async listKv(namespace: string): Promise<ReadonlyMap<string, string>> {
    const { table } = await this.transport.askNamesrvBody(
      {
        code: RequestCode.GET_KVLIST_BY_NAMESPACE,
        header: GetKVListByNamespaceRequestHeader,
        values: { namespace },
      },
      KVTable,
    )
    return table
  }

  /** Returns the settings of every NameServer (GET_NAMESRV_CONFIG). */
  config(): Promise<Answers<OfNamesrv<ReadonlyMap<string, string>>>> {
    return this.each((address) => configAt(this.transport, address, RequestCode.GET_NAMESRV_CONFIG))
  }

  /**
   * Updates settings on all NameServers, or on those in `only` (UPDATE_NAMESRV_CONFIG). Rejects with ADMIN_NO_PERMISSION,
   * ADMIN_REFUSED.
   */
  setConfig(
    entries: ReadonlyMap<string, string>,
    only?: readonly string[],
  ): Promise<Answers<OfNamesrv<null>>> {
    const body = Buffer.from(formatPropertiesText(entries))
    return this.each(async (address) => {
      const code = RequestCode.UPDATE_NAMESRV_CONFIG
      await this.transport.call(address, { code, header: {}, values: {}, body })
      const readBack = configAt(this.transport, address, RequestCode.GET_NAMESRV_CONFIG)
      return await requireApplied(entries, readBack)
    }, only)
  }

  /**
   * Removes a broker's write permission from the routes, so that producers stop using it (WIPE_WRITE_PERM_OF_BROKER).
   * Each result is the number of topics changed.
   */
  wipeWritePerm(brokerName: string): Promise<Answers<OfNamesrv<number>>> {
    return this.each(async (address) => {
      const response = await this.transport.call(address, {
        code: RequestCode.WIPE_WRITE_PERM_OF_BROKER,
        header: WipeWritePermOfBrokerRequestHeader,
        values: { brokerName },
      })
      return headerOf(WipeWritePermOfBrokerResponseHeader, response, address).wipeTopicCount
    })
  }

  /**
   * Makes all of a broker's topics readable and writable in the routes, so that producers use it again
   * (ADD_WRITE_PERM_OF_BROKER).
   */
  addWritePerm(brokerName: string): Promise<Answers<OfNamesrv<number>>> {
    return this.each(async (address) => {
      const response = await this.transport.call(address, {
        code: RequestCode.ADD_WRITE_PERM_OF_BROKER,
        header: AddWritePermOfBrokerRequestHeader,
        values: { brokerName },
      })
      return headerOf(AddWritePermOfBrokerResponseHeader, response, address).addTopicCount
    })
  }

  private async each<T>(
    ask: (address: string) => Promise<T>,
    only?: readonly string[],
  ): Promise<Answers<OfNamesrv<T>>> {
    if (this.transport.namesrvAddrs.length === 0) {
      const hint = 'specify one with -n host:port'
      const error = new AdminError(
        AdminErrorCode.NAMESRV_UNREACHABLE,
        'no NameServer address is set',
        {
          hint,
        },
      )
      return Promise.reject(error)
    }
    return askEach(
      only ?? (await this.transport.allNamesrvs()),
      (address) => address,
      async (namesrvAddr) => ({ namesrvAddr, value: await ask(namesrvAddr) }),
    )
  }
}
