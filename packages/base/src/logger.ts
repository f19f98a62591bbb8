type LogCall = <Fields extends { readonly event: string }>(fields: Fields, sentence: string) => void
type UserLogCall = (fields: object, message?: string) => void

/**
 * A logger that is called like pino: `log.info({ event: 'connection_refused', … }, 'A connection is refused')`. Programs
 * read the event and the fields, and people the sentence. Components are given a logger; they never create one.
 */
export interface Logger {
  debug: LogCall
  info: LogCall
  warn: LogCall
  error: LogCall
}

/** A logger as the public API takes it. Unlike our own code, its users may call it with any fields and no sentence. */
export interface UserLogger {
  debug: UserLogCall
  info: UserLogCall
  warn: UserLogCall
  error: UserLogCall
}

export const silentLogger: UserLogger = { debug() {}, info() {}, warn() {}, error() {} }
