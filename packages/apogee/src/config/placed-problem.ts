import { nearestWord } from '@apogee/base'
import { type ConfigProblem, shownUnknown } from '@apogee/remoting'

const REPORTED_LENGTH_MAX = 64

/** Source of a value, for messages and for `--print-config`. */
export interface Origin {
  kind: 'file' | 'env' | 'flag'
  /** The place, for example `broker.conf:12`, `ROCKETMQ_LISTEN_PORT` or `--port`. */
  name: string
}

/** A problem of a configuration, with the place of the value that causes it. */
export interface PlacedProblem extends ConfigProblem {
  origin: Origin | null
}

/** Describes a value that cannot be used, which keeps the program from starting. */
export function badValue(
  key: string,
  value: string,
  origin: Origin | null,
  message: string,
): PlacedProblem {
  return { code: 'CONFIG_BAD_VALUE', severity: 'error', key, value, message, origin }
}

/** Describes a key that does not exist, and suggests a similar one from `known`. */
export function unknownKey(
  key: string,
  text: string,
  origin: Origin | null,
  known: readonly { readonly key: string; readonly secret?: boolean }[],
): PlacedProblem {
  const names = known.map((one) => one.key)
  const suggestion = nearestWord(key, names)
  const meant = known.find((one) => one.key === suggestion)
  const value = shownUnknown(key, text, meant)
  const hint = suggestion === null ? {} : { suggestion }
  const code = 'CONFIG_UNKNOWN_KEY'
  return { code, severity: 'warning', key, value, message: 'unknown setting', origin, ...hint }
}

/** Formats a problem in one line, as compilers do: place, key, what is wrong, and what was probably meant. */
export function formatProblem(problem: PlacedProblem): string {
  const { code, key, message, origin, severity, suggestion, value } = problem
  const place = origin === null ? '' : `${origin.name}: `
  const hint = suggestion === undefined ? '' : ` (did you mean ${suggestion}?)`
  return `${place}${severity}: ${key}=${value}: ${message}${hint} [${code}]`
}

/** The mode of a file is no part of the configuration, and a server that runs on a misread value must still restart. */
const NEVER_FATAL = ['CONFIG_SECRET_EXPOSED', 'CONFIG_VALUE_MISREAD']

/** Version 0.8.0 ignored these settings, variables and Java options even with `--strict`, which the Helm chart uses. */
const FORMERLY_SILENT = [
  /^(?:disappearTimeAfterStart|liteSubscriptionCheckTimeoutMills|maxMsgsNumBatch|minLiteTTl)$/,
  /^(?:osPageCacheBusyTimeOutMills|waitTimeMillsIn(?:LitePull|Transaction)Queue)$/,
  /^rocketmq\.(?:broker\..*|namesrv\.addr|zone\.mode)$/,
  /^(?:com\.rocketmq\.remoting\.frameMaxLength|Java options|zone|zoneMode)$/,
]

/** Such a warning fails `config check --strict`, but a stray file must not keep a strict server from restarting. */
export function isStoreWarning({ code, severity }: PlacedProblem): boolean {
  return severity === 'warning' && code.startsWith('STORE_')
}

/** Whether the program must not start: an error always stops it, and most warnings do with `--strict`. */
export function isFatal(problems: readonly PlacedProblem[], strict: boolean): boolean {
  return problems.some((one) => one.severity === 'error' || (strict && isStrictWarning(one)))
}

function isStrictWarning(problem: PlacedProblem): boolean {
  const { code, key, severity } = problem
  if (severity !== 'warning' || isStoreWarning(problem) || NEVER_FATAL.includes(code)) return false
  return code === 'CONFIG_UNKNOWN_KEY' || !FORMERLY_SILENT.some((keys) => keys.test(key))
}

/** Returns the settings that request a missing feature, which a server reports to `doctor`. Secrets are already hidden. */
export function unsupportedSettings(problems: readonly PlacedProblem[]): Map<string, string> {
  const found = problems.filter(
    ({ code, severity }) => code === 'CONFIG_KEY_LATER' && severity === 'warning',
  )
  return new Map(found.map(({ key, value }) => [key, value.trim().slice(0, REPORTED_LENGTH_MAX)]))
}
