// The CLI prints checks and problems as lowercase phrases in a table. The pages show them as sentences.

/** The verbs that begin a message whose subject is the target of its check. */
const PREDICATE =
  /^(?:accepts|advertises|belongs|cannot|connects|could|does|follows|gives|has|is|rejects|replicates|returned|serves|skips|stores|tries|was) /
/** Names such as `broker-a`, `brokerIP1` and `localhost` keep their case, as does the broker before "retains". */
const ORDINARY_WORD = /^(?!localhost |\w+ retains )[a-z]+[ ,]/

export function asSentence(phrase: string): string {
  if (!ORDINARY_WORD.test(phrase)) return withFullStop(phrase)
  return withFullStop(phrase[0]!.toUpperCase() + phrase.slice(1))
}

/** Returns the message of a check of `target` as a sentence. */
export function checkSentence(target: string, message: string): string {
  if (PREDICATE.test(message)) return withFullStop(`${target} ${message}`)
  if (/^(?:clock|disk) is /.test(message)) return asSentence(`its ${message}`)
  if (/^(?:on|with|without) /.test(message)) return asSentence(`there are ${target} ${message}`)
  return asSentence(message)
}

/** Most problems begin with the name of a broker, which can look like an ordinary word. */
export function problemSentence(message: string): string {
  if (/^(?:the|no|a replica) /.test(message)) return asSentence(message)
  return withFullStop(message)
}

function withFullStop(text: string): string {
  return /[.?!]$/.test(text) ? text : `${text}.`
}
