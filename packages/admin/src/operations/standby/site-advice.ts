import { shellWord } from '@apogee/base'

/** Returns a command, in backticks, for the site with these NameServers. `words` must be quoted for a shell. */
export function atSite(words: string, nameservers: readonly string[]): string {
  return `\`apogee ${words} -n ${shellWord(nameservers.join(';'))}\``
}
