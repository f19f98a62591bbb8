// Completes the commands in hints, so that people can copy and run them: the program is named as it was called, and the
// command asks the same cluster.
import { shellWord } from '@apogee/base'
import type { CliIo } from './io.ts'
import { NOUNS } from './nouns.ts'

/** Commands that ask a cluster. */
const ASKING: ReadonlySet<string> = new Set([
  'admin',
  'backup',
  'bench',
  'consume',
  'doctor',
  'send',
  'tail',
  ...Object.keys(NOUNS),
])
/** Verbs of `cluster` that concern only this machine. */
const LOCAL: ReadonlySet<string> = new Set(['start', 'status', 'stop', 'kill', 'pause', 'resume'])
const CONNECTION = /^(?:-n|--namesrvAddr|--context|--tls-(?:ca|cert|key))(?:=(.*))?$/s
const CREDENTIALS = /^(?:--context|--tls-(?:ca|cert|key))(?:=(.*))?$/s

/** Returns how to call this program in the shell from which it was started. */
export function programName({ environment }: Pick<CliIo, 'environment'>): string {
  // npm and npx put the program on the PATH of their own child processes only.
  return environment['npm_command'] === undefined ? 'apogee' : 'npx apogee'
}

/** Rewrites each command between backticks: `apogee topic list` → `npx apogee topic list -n 10.0.0.1:9876`. */
export function runnable(text: string, io: Pick<CliIo, 'environment' | 'words'>): string {
  return text.replace(/`apogee\b([^`]*)`/g, (_, rest: string) => {
    const given = io.words ?? []
    // A command for another site has its own NameServers.
    const inherited = / -n \S/.test(rest) ? CREDENTIALS : CONNECTION
    const connection = asksCluster(rest.trim().split(/\s+/)) ? optionsOf(given, inherited) : ''
    const [noun, verb = '', ...options] = rest.trim().split(/\s+/)
    const needsDir = noun === 'cluster' && LOCAL.has(verb) && dirOptionOf(options) === ''
    const topic = topicOf(given)
    const named = topic === null ? rest : rest.replace(/\bTOPIC\b/, () => shellWord(topic))
    return `\`${programName(io)}${named}${needsDir ? dirOptionOf(given) : connection}\``
  })
}

/** Returns the topic that the command was called with, when it is the command's first argument. */
function topicOf([command, topic]: readonly string[]): string | null {
  const isNamed = ['consume', 'send', 'tail'].includes(command ?? '') && topic !== undefined
  return isNamed && !topic.startsWith('-') ? topic : null
}

function asksCluster([word = '', verb = '-']: readonly string[]): boolean {
  if (!ASKING.has(word) || (word === 'access' && verb === 'enable')) return false
  // `broker -c FILE` starts a server and asks no cluster.
  return NOUNS[word]?.isServer !== true || !(verb.startsWith('-') || LOCAL.has(verb))
}

/** Returns the options that have chosen the cluster, quoted for a shell. */
export function connectionOf(words: readonly string[]): string {
  return optionsOf(words, CONNECTION)
}

/** Returns the option that has chosen the directory of a local cluster, quoted for a shell; empty without one. */
export function dirOptionOf(words: readonly string[]): string {
  return optionsOf(words, /^--dir(?:=(.*))?$/s)
}

function optionsOf(words: readonly string[], pattern: RegExp): string {
  const end = words.indexOf('--')
  const options = end < 0 ? words : words.slice(0, end)
  return options
    .flatMap((word, place) => {
      const found = pattern.exec(word)
      if (found === null) return []
      const value = found[1] ?? options[place + 1]
      return value === undefined ? [] : [` ${word.split('=')[0]} ${shellWord(value)}`]
    })
    .join('')
}

/** Returns the words to ask for `--help` with: `topic create` for `topic create x -r 4`. */
export function commandWords(words: readonly string[]): string {
  const [first, second] = words
  if (first === undefined || first.startsWith('-')) return ''
  const hasVerbs =
    first === 'admin' || first === 'bench' || first === 'context' || Object.hasOwn(NOUNS, first)
  return hasVerbs && second !== undefined && !second.startsWith('-') ? `${first} ${second}` : first
}
