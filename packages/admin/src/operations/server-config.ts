import { isMalformed } from '@apogee/base'
import { parsePropertiesText, RequestCode, ResponseCode } from '@apogee/protocol'
import { AdminError, AdminErrorCode } from '../admin-error.ts'
import { type AdminTransport, invalidAnswer } from '../transport/admin-transport.ts'
import { orNull, tryEach } from './answers.ts'

type Settings = ReadonlyMap<string, string>

/** Reads the settings of a broker or NameServer with the request `code`. */
export async function configAt(
  transport: AdminTransport,
  address: string,
  code: number = RequestCode.GET_BROKER_CONFIG,
): Promise<Settings> {
  const { body } = await transport.call(address, { code, header: {}, values: {} })
  const entries = parsePropertiesText(body)
  if (isMalformed(entries)) throw invalidAnswer(address, entries.detail)
  return entries
}

/** Returns the brokerPermission by address. Brokers that do not show their settings are omitted. */
export async function brokerPermissions(
  transport: AdminTransport,
  brokers: readonly { readonly address: string }[],
): Promise<Map<string, number>> {
  const { results } = await tryEach(brokers, String, async ({ address }) => {
    const permission = (await configAt(transport, address)).get('brokerPermission')
    return permission === undefined ? [] : [[address, Number(permission)] as const]
  })
  return new Map(results.flat())
}

/** Rejects unless the settings read back have the wanted values. Apache servers acknowledge changes that they ignore. */
export async function requireApplied(wanted: Settings, readBack: Promise<Settings>): Promise<null> {
  const actual = await orNull(readBack, ResponseCode.NO_PERMISSION)
  // Only Apogee has this setting. It rejects what it cannot apply, and normalizes or masks some values.
  if (actual === null || actual.has('accessControlDryRun')) return null
  for (const [key, value] of wanted) {
    const found = actual.get(key)
    if (found !== undefined && normalized(found) === normalized(value)) continue
    const reason = found === undefined ? 'the setting is unknown' : 'the server kept another value'
    throw new AdminError(AdminErrorCode.REFUSED, `the change to ${key} was not applied: ${reason}`)
  }
  return null
}

function normalized(value: string): string | number {
  const text = value.trim().replace(/^(?:true|false)$/i, (word) => word.toLowerCase())
  return /^[+-]?[\d.]+$/.test(text) && Number.isFinite(Number(text)) ? Number(text) : text
}
