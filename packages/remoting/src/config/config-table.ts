import { asksForProtection, nearestWord } from '@apogee/base'
import { type ConfigKey, type ConfigValue, shownUnknown, shownValue } from './config-key.ts'
import { type ParsedValue, parseValue } from './parse-value.ts'

/**
 * A problem with an entry of a configuration. `error`: the entry has no effect though it should have one. `warning`: the
 * key is unknown or not available here. `info`: the key is known, and there is nothing to do.
 */
export interface ConfigProblem {
  readonly code:
    | 'CONFIG_UNKNOWN_KEY'
    | 'CONFIG_BAD_VALUE'
    | 'CONFIG_COMMENT_LEFT_OUT'
    | 'CONFIG_DEFAULT_DIFFERS'
    | 'CONFIG_DUPLICATE_KEY'
    | 'CONFIG_UNFILLED_TEMPLATE'
    | 'CONFIG_VALUE_MISREAD'
    | 'CONFIG_KEY_IGNORED'
    | 'CONFIG_KEY_LATER'
    | 'CONFIG_NOT_RELOADABLE'
    | 'CONFIG_SECRET_UNREADABLE'
    | 'CONFIG_SECRET_EXPOSED'
    | 'ACCESS_AUTHENTICATION_OFF'
    | 'ACCESS_CREDENTIALS_INVALID'
    | 'ACCESS_NO_USERS'
    | 'ACCESS_PROVIDER_UNSUPPORTED'
    | 'ACCESS_WHITELIST_INVALID'
    | 'BROKER_ROLE_UNSUPPORTED'
    | 'BROKER_ROLE_INVALID'
    | 'BROKER_FEATURE_UNSUPPORTED'
    | 'BROKER_STORE_UNSUPPORTED'
    | 'RAFT_STATE_OUTDATED'
    | 'STORE_CONFIG_MISMATCH'
    | 'STORE_CORRUPT'
    | 'STORE_FILE_UNKNOWN'
    | 'STORE_LOG_MISSING'
    | 'STORE_NOT_CHECKED'
    | 'STORE_RESTORE_INCOMPLETE'
    | 'STORE_ROLLBACK_NOTE'
    | 'STORE_STATE_UNUSED'
  readonly severity: 'error' | 'warning' | 'info'
  readonly key: string
  readonly value: string
  readonly message: string
  /** The key that was probably meant. */
  readonly suggestion?: string
}

/** The result of checking an entry of a configuration. */
interface CheckedEntry {
  /** Null when the entry must not be used. */
  readonly row: ConfigKey | null
  readonly value: ConfigValue
  readonly problem: ConfigProblem | null
}

/** All keys that a configuration file may have, and the check of its entries. */
export class ConfigTable {
  readonly keys: readonly ConfigKey[]
  private rows: ReadonlyMap<string, ConfigKey> | null = null

  constructor(keys: readonly ConfigKey[]) {
    this.keys = keys
  }

  get(key: string): ConfigKey | undefined {
    this.rows ??= new Map(this.keys.map((row) => [row.key, row]))
    return this.rows.get(key)
  }

  /** Returns the default of every used key. */
  defaults(): Record<string, ConfigValue> {
    const used = this.keys.filter(({ effect }) => effect === 'used')
    return Object.fromEntries(used.map((row) => [row.key, row.default]))
  }

  check(key: string, text: string): CheckedEntry {
    const row = this.get(key)
    if (row === undefined) return badEntry(this.unknownKey(key, text))
    const parsed = parseValue(row, text)
    if ('problem' in parsed) return badEntry(badValue(row, text, parsed))
    return { row, value: parsed.value, problem: noEffect(row, text, parsed.value) }
  }

  private unknownKey(key: string, value: string): ConfigProblem {
    const names = this.keys.map((row) => row.key)
    const suggestion = nearestWord(key, names)
    const meant = suggestion === null ? undefined : this.get(suggestion)
    // An unknown key that should protect the server is an error, not a warning: the operator relies on its effect.
    const isDemand =
      asksForProtection(key, value) || (meant !== undefined && isReliedOn(meant, value))
    const hint = /tls|ssl/i.test(key)
      ? '; TLS is configured with --tls-config or the --tls options'
      : ''
    return {
      code: 'CONFIG_UNKNOWN_KEY',
      severity: isDemand ? 'error' : 'warning',
      key,
      value: shownUnknown(key, value, meant),
      message: `unknown setting${isDemand ? hint : ''}`,
      ...(meant && { suggestion: meant.key }),
    }
  }
}

function isReliedOn(row: ConfigKey, text: string): boolean {
  if (row.refusedUnless !== undefined) return asksForFeature(row, text)
  const protects = row.protects ?? row.secret ?? asksForProtection(row.key, true)
  const isDefault = text.trim().toLowerCase() === String(row.default).toLowerCase()
  return protects && row.effect === 'used' && !isDefault
}

/** Whether the text of a refused key asks for the missing feature. */
export function asksForFeature(row: ConfigKey, text: string): boolean {
  const parsed = parseValue(row, text)
  return 'value' in parsed && parsed.value !== row.default && row.isHarmless?.(text.trim()) !== true
}

function badEntry(problem: ConfigProblem): CheckedEntry {
  return { row: null, value: '', problem }
}

function badValue(
  row: ConfigKey,
  text: string,
  { problem: message }: Extract<ParsedValue, { problem: string }>,
): ConfigProblem {
  const matters = (row.effect === 'used' && row.lenient !== true) || row.refusedUnless !== undefined
  const severity = matters ? 'error' : 'warning'
  return { code: 'CONFIG_BAD_VALUE', severity, key: row.key, value: shownValue(row, text), message }
}

function noEffect(row: ConfigKey, text: string, value: ConfigValue): ConfigProblem | null {
  if (row.effect === 'used') return null
  const same = { key: row.key, value: shownValue(row, text), message: row.help }
  if (row.effect === 'ignored') return { code: 'CONFIG_KEY_IGNORED', severity: 'info', ...same }
  // A feature that is off by default and stays off needs no warning.
  const severity = value === row.default ? 'info' : 'warning'
  return { code: 'CONFIG_KEY_LATER', severity, ...same }
}
