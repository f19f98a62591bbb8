// Servers write their advice for the CLI, which completes each command with the caller's options. The pages do the same.

const ASKING =
  /^apogee (?:access(?! enable)|acl|admin|backup|bench|client|consume|dlq|doctor|export|group|kv|message|metadata|producer|send|standby|tail|topic|user)(?: |$)/
/** Without a subcommand, these commands start a server. Some subcommands concern only the local machine. */
const ASKING_WITH_VERB =
  /^apogee (?:broker|cluster|namesrv) (?!-|(?:start|status|stop|kill|pause|resume)(?: |$))|^apogee broker status(?: |$)/
const CONNECTION = / (?:-n|--namesrvAddr|--context)(?:[ =]|$)/
/** A standby registers with 1,000,000 plus the brokerId that it would otherwise have. */
const STANDBY_NAME = /(?<![\w/%|.-])([\w%|.-]+)\/100(\d{4})\b/g

/** Returns the option that selects these NameServers, quoted for a POSIX shell. */
export function nameServerOption(nameservers: readonly string[]): string {
  const list = nameservers.join(';')
  return `-n ${/^[\w@%+=:,./-]+$/.test(list) ? list : `'${list.replaceAll("'", `'\\''`)}'`}`
}

/** Adds the NameServers to a command that contacts a cluster and specifies none. */
export function pasteable(command: string, nameservers: readonly string[]): string {
  const asksCluster = ASKING.test(command) || ASKING_WITH_VERB.test(command)
  if (!asksCluster || CONNECTION.test(command) || nameservers.length === 0) return command
  return `${command} ${nameServerOption(nameservers)}`
}

/** Shows `broker-a/1000000` as `broker-a (standby)`, and `broker-a/1000002` as `broker-a (standby 2)`. */
export function withStandbyNames(text: string, word: string): string {
  return text.replace(STANDBY_NAME, (_, brokerName: string, id: string) =>
    Number(id) === 0 ? `${brokerName} (${word})` : `${brokerName} (${word} ${Number(id)})`,
  )
}

/** Splits a text at its backticks, so the odd parts are code. Code keeps the names that commands accept. */
export function textParts(text: string, nameservers: readonly string[]): string[] {
  return text
    .split('`')
    .map((part, at) =>
      at % 2 === 1 ? pasteable(part, nameservers) : withStandbyNames(part, 'standby'),
    )
}
