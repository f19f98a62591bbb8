// Formats the CLI's command definitions as Markdown.
import { adminCommands, unsupportedCommands } from '@apogee/admin'
import type { ListedCommand } from 'apogee/testing'
import { anchorOf } from '../site/markdown.ts'
import { entry, escapeText, GENERATED } from './entry.ts'

type Command = ListedCommand['command']
type Option = Command['options'][number]

const COMMANDS_INTRO = `# Commands

${GENERATED}

The [CLI reference](cli.md) explains connections, input formats and exit codes. The subcommands of \`apogee admin\` are listed under
[mqadmin commands](mqadmin.md).
`
const MQADMIN_INTRO = `# mqadmin commands

${GENERATED}

Run these commands as \`mqadmin NAME\` or \`apogee admin NAME\`. The first form prints [Apache's output](cli.md#scripts-for-mqadmin).
`

export function commandsPage(commands: readonly ListedCommand[]): string {
  const common = commonOptions(commands)
  const entries = commands
    .filter((one) => !isMqadmin(one))
    .map(({ words, command }) => {
      const heading = `#${'#'.repeat(words.length)} apogee ${words.join(' ')}`
      return commandEntry(heading, command, common)
    })
  const shared = entry('## Common options', 'Each command lists those that it accepts.', common)
  return [COMMANDS_INTRO, shared, ...entries].join('\n')
}

export function mqadminPage(commands: readonly ListedCommand[]): string {
  const common = commonOptions(commands)
  const supported = commands.filter(isMqadmin).map(({ command }) => {
    const text = commandEntry(`### mqadmin ${command.name()}`, command, common)
    const { path } = adminCommands.find(({ name }) => name === command.name())!
    if (path === null) return text
    const other = `apogee ${path.join(' ')}`
    return `${text}\nAlso available as [\`${other}\`](commands.md#${anchorOf(other)}).\n`
  })
  const unsupported = unsupportedCommands.map(({ name, reason }) => {
    return entry(`### mqadmin ${name}`, `Apogee omits this command: ${reason}.`)
  })
  return [MQADMIN_INTRO, '## Supported\n', ...supported, '## Unsupported\n', ...unsupported].join(
    '\n',
  )
}

function isMqadmin({ words }: ListedCommand): boolean {
  return words[0] === 'admin' && words.length > 1
}

/** Returns the connection and output options of a typical command, which are described only once. */
function commonOptions(commands: readonly ListedCommand[]): string[] {
  const { command } = commands.find(({ words }) => words.join(' ') === 'topic list')!
  return command.options
    .filter(({ helpGroupHeading = '' }) => ['Connection:', 'Output:'].includes(helpGroupHeading))
    .map((option) => optionText(command, option))
}

function commandEntry(heading: string, command: Command, common: readonly string[]): string {
  const help = command.createHelp()
  const facts = [`Usage: \`${help.commandUsage(command)}\``]
  for (const argument of help.visibleArguments(command)) {
    facts.push(`\`${argument.name()}\`: ${escapeText(help.argumentDescription(argument))}`)
  }
  const shared: string[] = []
  for (const option of command.options.filter(({ hidden }) => !hidden)) {
    const text = optionText(command, option)
    if (common.includes(text)) shared.push(`\`${option.long}\``)
    else facts.push(text)
  }
  if (shared.length > 0)
    facts.push(`[Common options](commands.md#common-options): ${shared.join(', ')}`)
  const description = command
    .description()
    .replace(/^./, (letter) => letter.toUpperCase())
    .replace(/\.?$/, '.')
  return `${entry(heading, description, facts)}\n\`\`\`\n${notesOf(command)}\n\`\`\`\n`
}

function optionText(command: Command, option: Option): string {
  const note = option.helpGroupHeading?.includes('ignored') === true ? ' (ignored)' : ''
  return `\`${option.flags}\`${note}: ${escapeText(command.createHelp().optionDescription(option))}`
}

/** Returns the examples and notes of `--help`, which Commander exposes only by printing them. */
function notesOf(command: Command): string {
  let printed = ''
  command.configureOutput({
    writeOut: (text) => {
      printed += text
    },
    getOutHelpWidth: () => 80,
  })
  command.outputHelp()
  return printed.replace(command.helpInformation(), '').trim()
}
