import { nearestWord } from '@apogee/base'
import { type ConfigProblem, shownUnknown } from '@apogee/remoting'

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

/** Such a warning fails `config check --strict`, but a stray file must not keep a strict server from restarting. */
export function isStoreWarning({ code, severity }: PlacedProblem): boolean {
  return severity === 'warning' && code.startsWith('STORE_')
}

/** Whether the program must not start: an error always stops it, and most warnings do with `--strict`. */
export function isFatal(problems: readonly PlacedProblem[], strict: boolean): boolean {
  return problems
    .filter((problem) => !isStoreWarning(problem))
    .some(
      ({ code, severity }) =>
        severity === 'error' || (strict && severity === 'warning' && !NEVER_FATAL.includes(code)),
    )
}
