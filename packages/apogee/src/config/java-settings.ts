// Turns the system properties that Apache's broker and proxy read into settings. TLS and ACL files have their own readers.
import { type ConfigTable, remotingClientDefaults } from '@apogee/remoting'
import { type JavaProperties, javaProperties } from './java-properties.ts'
import type { PlacedProblem } from './placed-problem.ts'
import type { Flag } from './sources.ts'

interface JavaSetting {
  readonly key: string
  /** The property wins over the file and the environment. Otherwise it replaces only the default. */
  readonly overrides?: true
  readonly convert?: (text: string) => string
  /** Returns the harm that a value could do. It is then only reported, because earlier releases ignored it. */
  readonly risk?: (text: string) => string | null
}

/** By default, a client trusts its queue lock for this long. */
const CLIENT_LOCK_MS = 30_000

const SETTINGS: Readonly<Record<string, JavaSetting>> = {
  'rocketmq.zone': { key: 'zone', overrides: true },
  'rocketmq.zone.mode': { key: 'zoneMode', overrides: true },
  'rocketmq.namesrv.addr': { key: 'namesrvAddr' },
  'rocketmq.broker.rebalance.lockMaxLiveTime': {
    key: 'rebalanceLockMaxLiveTime',
    risk: (text) =>
      Number(text) < CLIENT_LOCK_MS ? 'give an ordered queue to two consumers' : null,
  },
  'rocketmq.broker.diskSpaceWarningLevelRatio': {
    key: 'diskSpaceWarningLevelRatio',
    convert: percentWithin(35, 90),
    risk: () => 'make the broker reject sends',
  },
  'rocketmq.broker.diskSpaceCleanForciblyRatio': {
    key: 'diskSpaceCleanForciblyRatio',
    convert: percentWithin(30, 85),
    risk: () => 'delete unexpired messages',
  },
}
const FRAME_SIZE = 'com.rocketmq.remoting.frameMaxLength'

interface JavaSettings {
  readonly defaults: Flag[]
  readonly overrides: Flag[]
  /** Only warnings, because earlier releases ignored these properties. */
  readonly problems: PlacedProblem[]
}

export function javaSettings(environment: NodeJS.ProcessEnv, table: ConfigTable): JavaSettings {
  const found: JavaSettings = { defaults: [], overrides: [], problems: [] }
  for (const [name, { value: text, variable }] of readableProperties(environment, found.problems)) {
    const warning = { severity: 'warning', origin: { kind: 'env', name: variable } } as const
    if (name === FRAME_SIZE && Number(text) !== remotingClientDefaults.frameSizeMax) {
      const message = 'The maximum size of a frame is always 16 MiB.'
      found.problems.push({ code: 'CONFIG_KEY_LATER', key: name, value: text, message, ...warning })
    }
    const setting = SETTINGS[name]
    if (setting === undefined || text === '' || table.get(setting.key) === undefined) continue
    const flag = { key: setting.key, value: setting.convert?.(text) ?? text, flag: variable }
    const { problem } = table.check(flag.key, flag.value)
    const risk = setting.risk?.(text) ?? null
    if (problem !== null) found.problems.push({ ...problem, key: name, value: text, ...warning })
    else if (risk !== null) {
      const message = `This Java property is ignored, because it could ${risk}. To apply it, replace it with the setting ${flag.key}=${flag.value}.`
      found.problems.push({ code: 'CONFIG_KEY_LATER', key: name, value: text, message, ...warning })
    } else found[setting.overrides ? 'overrides' : 'defaults'].push(flag)
  }
  return found
}

/** Removes `rocketmq.namesrv.addr`, for a server that is configured to find its NameServers in another way. */
export function withoutNameServers(defaults: readonly Flag[]): Flag[] {
  return defaults.filter(({ key }) => key !== 'namesrvAddr')
}

/** Offline tools read a broker's settings too, and must work without its argument files. */
function readableProperties(
  environment: NodeJS.ProcessEnv,
  problems: PlacedProblem[],
): JavaProperties {
  try {
    return javaProperties(environment)
  } catch (error) {
    const { message } = error as Error
    problems.push({
      code: 'CONFIG_BAD_VALUE',
      severity: 'warning',
      key: 'Java options',
      value: '',
      message,
      origin: null,
    })
    return new Map()
  }
}

/** Converts a ratio such as 0.8, within the bounds that Apache's broker applies. */
function percentWithin(min: number, max: number): (text: string) => string {
  return (text) => String(Math.min(max, Math.max(min, Math.round(Number(text) * 100))))
}
