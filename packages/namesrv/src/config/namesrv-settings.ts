import { ApogeeError, type Decoded, isMalformed, Malformed } from '@apogee/base'
import { type ConfigKey, type ConfigValue, parseValue, shownValue } from '@apogee/remoting'
import { type NamesrvConfig, namesrvConfigDefaults, namesrvConfigTable } from './namesrv-keys.ts'

/** On Windows, an absolute path begins with a drive letter or a server name. */
const ABSOLUTE_PATH = /^(?:\/|[a-z]:[\\/]|\\\\)/i

/**
 * The configuration of a running NameServer. `values` is always the same object, and it is read at each use, so that a
 * change takes effect at once.
 */
export class NamesrvSettings {
  readonly values: NamesrvConfig
  private readonly unsupported: ReadonlyMap<string, string>
  /** Called after a change at runtime. */
  onChange: () => void = () => {}

  /** Throws CONFIG_UNKNOWN_KEY or CONFIG_BAD_VALUE. Either is a mistake of the caller, who has to check the file first. */
  constructor(given: Partial<NamesrvConfig>, unsupported: ReadonlyMap<string, string> = new Map()) {
    this.unsupported = unsupported
    this.values = namesrvConfigDefaults()
    for (const [key, value] of Object.entries(given)) {
      const row = namesrvConfigTable.get(key)
      if (row?.effect !== 'used') {
        throw new ApogeeError('CONFIG_UNKNOWN_KEY', `namesrv: unknown setting: ${key}`)
      }
      const checked = checkedValue(row, String(value))
      if (isMalformed(checked)) throw new ApogeeError(checked.code, checked.detail)
      Object.assign(this.values, { [key]: checked })
    }
    const { kvConfigPath, configStorePath } = this.values
    for (const path of [kvConfigPath, configStorePath]) {
      if (path === '' || ABSOLUTE_PATH.test(path)) continue
      throw new ApogeeError('CONFIG_BAD_VALUE', `namesrv: not an absolute path: ${path}`)
    }
  }

  /**
   * Checks that the keys may change at runtime and that the values are valid. Changes nothing. Codes:
   * CONFIG_NOT_RELOADABLE, CONFIG_BAD_VALUE.
   */
  check(entries: ReadonlyMap<string, string>): Decoded<ReadonlyMap<string, ConfigValue>> {
    const changes = new Map<string, ConfigValue>()
    for (const [key, value] of entries) {
      const row = namesrvConfigTable.get(key)
      if (row?.reloadable !== true) {
        if (row?.secret !== true && value.trim() === this.entries().get(key)) continue
        const why =
          row === undefined ? 'is no key of the NameServer' : 'cannot be changed at runtime'
        return new Malformed('CONFIG_NOT_RELOADABLE', `${key.slice(0, 100)} ${why}`)
      }
      const checked = checkedValue(row, value)
      if (isMalformed(checked)) return checked
      changes.set(key, checked)
    }
    return changes
  }

  /** Applies the changes that `check` returned. */
  apply(changes: ReadonlyMap<string, ConfigValue>): void {
    Object.assign(this.values, Object.fromEntries(changes))
    this.onChange()
  }

  /** Returns all used keys with their current values, and the unsupported ones that are set, sorted by key. */
  entries(): Map<string, string> {
    return new Map(
      [...namesrvDump(this.values), ...this.unsupported].sort(([a], [b]) => (a < b ? -1 : 1)),
    )
  }
}

/** Returns all used keys with their values or defaults, as people and peers may see them. */
export function namesrvDump(config: Partial<NamesrvConfig>): Map<string, string> {
  const given = new Map<string, ConfigValue>(Object.entries(config))
  const used = namesrvConfigTable.keys.filter((row) => row.effect === 'used')
  return new Map(
    used.map((row) => [row.key, shownValue(row, String(given.get(row.key) ?? row.default))]),
  )
}

/** Parses a value. Code: CONFIG_BAD_VALUE. */
function checkedValue(row: ConfigKey, text: string): Decoded<ConfigValue> {
  const parsed = parseValue(row, text)
  if (!('problem' in parsed)) return parsed.value
  const detail = `${row.key}=${shownValue(row, text.trim()).slice(0, 40)}: ${parsed.problem}`
  return new Malformed('CONFIG_BAD_VALUE', detail)
}
