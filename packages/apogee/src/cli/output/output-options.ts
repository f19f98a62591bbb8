import { type Command, Option } from 'commander'

export type OutputForm = 'table' | 'wide' | 'json' | 'yaml' | 'name'
export const OUTPUT_FORMS: readonly OutputForm[] = ['table', 'wide', 'json', 'yaml', 'name']

export interface OutputFlags {
  readonly output?: OutputForm
  /** False with --no-headers. */
  readonly headers?: boolean
}

/**
 * Adds `-o` and `--no-headers`. With `isShortTaken` only the long `--output`, because some commands of mqadmin use `-o`
 * for something else.
 */
export function addOutputOptions(command: Command, isShortTaken = false): Command {
  const flags = `${isShortTaken ? '' : '-o, '}--output <form>`
  return command
    .optionsGroup('Output:')
    .addOption(new Option(flags, 'output format').choices(OUTPUT_FORMS).default('table'))
    .option('--no-headers', 'omit table headers')
}

/** Whether `words` ask for JSON. For errors that occur before the options are parsed. */
export function isJsonAsked(words: readonly string[]): boolean {
  if ((words[0] === 'store' || words[0] === 'migrate') && words.includes('--json')) return true
  return words.some((word, place) => {
    if (/^(?:-o=?|--output=)json$/.test(word)) return true
    return (word === '-o' || word === '--output') && words[place + 1] === 'json'
  })
}
