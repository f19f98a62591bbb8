import { type BodyCodec, list, nullable, record, text } from './codec.ts'

/** The interval at which a standalone proxy repeats REGISTER_PROXY. */
export const PROXY_REGISTRATION_INTERVAL_MS = 30_000

/** The host:port for each protocol of a proxy; null if it does not serve that protocol. */
export interface ProxyAddresses {
  grpcAddress: string | null
  remotingAddress: string | null
}

export const RegisterProxyHeader = {
  grpcAddress: 'string?',
  remotingAddress: 'string?',
  unsupportedSettings: 'string?',
} as const

export interface ProxyList {
  proxies: (ProxyAddresses & { host: string; unsupportedSettings: string | null })[]
}
export const ProxyList: BodyCodec<ProxyList> = record<ProxyList>({
  proxies: list(
    record<ProxyList['proxies'][number]>({
      host: text(),
      grpcAddress: nullable(text()),
      remotingAddress: nullable(text()),
      unsupportedSettings: nullable(text()),
    }),
  ),
})
