import { type ExtFields, ZONE_MODE, ZONE_NAME } from '@apogee/protocol'

/** The zone settings of brokers and proxies. Their environment variables have the names that Apache's servers read. */
export const zoneKeys = {
  zone: {
    type: 'string',
    default: '',
    lenient: true,
    own: true,
    why: "Apache's servers read only ROCKETMQ_ZONE and -Drocketmq.zone, which also set this.",
    help: 'Zone of the server. Clients in zone mode use only the masters of their own zone.',
  },
  zoneMode: {
    type: 'bool',
    default: false,
    lenient: true,
    own: true,
    why: "Apache's servers read only ROCKETMQ_ZONE_MODE and -Drocketmq.zone.mode, which also set this.",
    help: "Limits this server's gRPC clients, proxy routes and POP assignments to the masters of its zone. Requires zone.",
  },
} as const

/** Returns the zone to which a server limits its routes, or an empty text. */
export function routeZoneOf({ zone, zoneMode }: { zone: string; zoneMode: boolean }): string {
  return zoneMode ? zone : ''
}

/** Limits a route request to a zone, unless the zone is empty or the request has its own zone mode. */
export function withZone(fields: ExtFields, zone: string): ExtFields {
  if (zone === '' || fields.has(ZONE_MODE)) return fields
  return new Map([...fields, [ZONE_MODE, 'true'], [ZONE_NAME, zone]])
}
