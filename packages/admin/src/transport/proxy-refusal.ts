import { PROXY_ADDRESS } from '@apogee/protocol'
import type { Response } from '@apogee/remoting'
import { AdminError, AdminErrorCode } from '../admin-error.ts'

const REMARK = '[PROXY_REQUEST_NOT_SERVED]'

type Refusal = Pick<Response, 'code' | 'remark'> & Partial<Pick<Response, 'fields'>>

/** The response of a proxy to a request that is not one of an application's. */
export class ProxyRefusal extends AdminError {
  /** The host:port that the proxy's routes give for every broker. */
  readonly proxyAddress: string

  private constructor(response: Refusal, address: string) {
    const message = `${address} is a proxy, which serves only applications; administration needs the address of a NameServer`
    const hint =
      'set -n to a NameServer, usually on port 9876, from a machine that can reach the brokers'
    super(AdminErrorCode.NOT_SUPPORTED, message, { responseCode: response.code, address, hint })
    this.proxyAddress = response.fields?.get(PROXY_ADDRESS) ?? address
  }

  /** Returns null for any other response. */
  static of(response: Refusal, address: string): ProxyRefusal | null {
    return response.remark?.startsWith(REMARK) === true ? new ProxyRefusal(response, address) : null
  }
}
