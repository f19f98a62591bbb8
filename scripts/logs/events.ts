// Joins the calls of loggers with the advice for operators, and finds the calls and entries that break the rules.
import type { LogCall } from './calls.ts'

/** An event that can be a warning or an error. */
export interface LogEvent {
  readonly name: string
  /** The place of its first call. */
  readonly place: string
  readonly levels: ReadonlySet<string>
  readonly sentences: ReadonlySet<string>
  readonly advice: string
}

const SNAKE_CASE = /^[a-z][a-z0-9]*(?:_[a-z0-9]+)*$/
/** A sentence can be searched for when at least three words in a row are fixed. */
const SEARCHABLE = /[^\s…]+ [^\s…]+ [^\s…]+/
const LOGGER_FIELDS = ['hostname', 'level', 'msg', 'node', 'time']

/** Returns the warnings and errors of `calls`, and one line for each problem. `advice` has pairs of event and text. */
export function joinEvents(
  calls: readonly LogCall[],
  advice: readonly (readonly [string, string])[],
): { events: LogEvent[]; problems: string[] } {
  const problems = calls.flatMap((call) => problemsOf(call).map((text) => `${call.place}: ${text}`))
  const adviceOf = new Map<string, string>()
  for (const [name, text] of advice) {
    if (adviceOf.has(name)) problems.push(`${name}: the event has advice twice`)
    adviceOf.set(name, text)
  }
  const events = new Map<string, LogEvent>()
  for (const { event: name, place, sentences, ...call } of calls) {
    const levels = call.levels.filter((level) => level === 'warn' || level === 'error')
    if (name === null || levels.length === 0) continue
    const known = events.get(name)
    events.set(name, {
      name,
      place: known?.place ?? place,
      levels: new Set([...(known?.levels ?? []), ...levels]),
      sentences: new Set([...(known?.sentences ?? []), ...sentences]),
      advice: adviceOf.get(name) ?? '',
    })
  }
  for (const { advice: text, name, place } of events.values()) {
    if (text === '') problems.push(`${place}: ${name} has no advice in scripts/logs/advice`)
  }
  for (const name of adviceOf.keys()) {
    if (!events.has(name)) problems.push(`${name}: there is advice, but no such warning or error`)
  }
  return { events: [...events.values()], problems }
}

function problemsOf({ event, fieldNames, levels, sentences }: LogCall): string[] {
  const problems = fieldNames
    .filter((name) => LOGGER_FIELDS.includes(name))
    .map((name) => `the field ${name} belongs to the logger`)
  if (event === null) problems.push('the event is not a string literal')
  else if (!SNAKE_CASE.test(event)) problems.push(`${event} is not snake_case`)
  if (levels.length === 0) problems.push('the level is not a string literal')
  if (sentences.length === 0 || !sentences.every((text) => SEARCHABLE.test(text))) {
    problems.push('the call has no sentence with fixed words')
  }
  return problems
}
