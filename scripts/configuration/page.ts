// Formats the key tables as Markdown.
import { type ConfigKey, type ConfigTable, describeKey } from '@apogee/remoting'
import { type TlsKey, tlsKeys } from 'apogee/testing'
import { entry, escapeText, GENERATED } from './entry.ts'

/** A configuration file with the keys that it can have. */
export interface ConfigFile {
  readonly name: string
  readonly server: string
  readonly table: ConfigTable
}

const INTRO = `# Configuration

${GENERATED}

Servers read RocketMQ's \`key=value\` configuration files: \`apogee broker -c broker.conf\`, \`apogee namesrv -c namesrv.conf\`.

## Essential settings

Most brokers need only some of these. Before you expose a server, also enable [access control](../operating/access-control.md) and
[TLS](../operating/tls.md).
`

const RULES = `## How settings are read

- \`apogee config check FILE\` validates a file without starting a server. \`apogee config explain KEY\` describes a setting.
- Flags such as \`--set key=value\` take precedence over environment variables (\`ROCKETMQ_LISTEN_PORT\` for \`listenPort\`), which take
  precedence over the file.
- Settings that take effect "immediately" can be changed at runtime with \`mqadmin updateBrokerConfig\` or \`updateNamesrvConfig\`, or by
  editing the file and sending SIGHUP. A running server rejects changes to settings that need a restart.
- Invalid values prevent startup, except in some settings that [earlier versions ignored](../operating/upgrading.md#from-080).
  Unknown settings, duplicates and unexpanded placeholders (\`\${NAME}\`, \`{{ name }}\`, \`$NAME\`, …)
  are warnings, or errors with \`--strict\`.
- Unknown TLS or access control settings and variables, and passwords that are unexpanded variables, always prevent startup.
- Quotes are part of a value, and so are comments that do not start with \`#\` or are not in a file. They cause a warning. In a store path,
  they prevent startup, as do \`~\` and variables, unless the store already exists at that path.
- \`-p\`, \`-m\` and \`--print-config\` print the settings, report their problems on standard error, and exit with 3 if they prevent startup.
- Files can be UTF-8 or UTF-16, with any line endings. \`#\` starts a comment at the beginning of a line or after a space; write
  \`\\#\` for a literal \`#\`.
- Apache servers ignore the settings that are specific to Apogee.

Topics and groups have their own [attributes](attributes.md). Apache settings that are not listed here have [no effect](settings-without-effect.md).
`

const INERT_INTRO = `# Settings with no effect

${GENERATED}

Apogee accepts these Apache settings so that both products can share a file. Where noted, enabling an unsupported feature prevents startup,
because ignoring it would be unsafe. [Configuration](configuration.md) lists the settings that apply.
`

/** `essentials` maps settings of the first file to the reasons to set them. */
export function configurationPage(
  files: readonly ConfigFile[],
  essentials: Readonly<Record<string, string>>,
): string {
  const summary = Object.entries(essentials).map(([key, purpose]) =>
    essentialRow(files[0]!, key, purpose),
  )
  const parts = [INTRO, tableOf(['Setting', 'Default', 'Purpose'], summary), RULES]
  for (const { name, server, table } of files) {
    parts.push(`## ${name}\n`)
    const used = table.keys.filter(({ effect }) => effect === 'used')
    for (const [subject, rows] of Map.groupBy(used, (row) => row.subject)) {
      parts.push(`### ${subject}\n`, ...rows.map((row) => usedEntry(row, server)))
    }
  }
  parts.push(
    '## tls.properties\n',
    'See [TLS](../operating/tls.md#options) for the corresponding flags.\n',
    ...tlsKeys.map(tlsEntry),
  )
  return parts.join('\n')
}

export function inertSettingsPage(files: readonly ConfigFile[]): string {
  const parts = [INERT_INTRO]
  for (const { name, server, table } of files) {
    const inert = table.keys.filter(({ effect }) => effect !== 'used')
    parts.push(`## In ${name}\n`, ...inert.map((row) => inertEntry(row, server)))
  }
  return parts.join('\n')
}

function essentialRow({ name, table }: ConfigFile, key: string, purpose: string): string[] {
  const row = table.keys.find((one) => one.key === key && one.effect === 'used')
  if (row === undefined) throw new Error(`the essential setting ${key} has no effect in ${name}`)
  const { standard, unit } = describeKey(row)
  return [`[\`${key}\`](#${key.toLowerCase()})`, shown(standard, unit), purpose]
}

/** Several servers have settings of the same name, and each needs a stable anchor. */
function headingOf({ key }: ConfigKey, server: string): string {
  return server === 'broker' ? `#### ${key}` : `#### ${key} (${server})`
}

function usedEntry(row: ConfigKey, server: string): string {
  const { apache, changesAtRuntime, meaning, standard, unit, values } = describeKey(row)
  const inApache = apache === null ? '' : ` (Apache: ${shown(apache, unit)})`
  const condition =
    row.overridable === true ? ' with `updateBrokerConfig`; from the file, after a restart' : ''
  return entry(headingOf(row, server), meaning, [
    `Default: ${shown(standard, unit)}${inApache}`,
    `Values: ${escapeText(values)}`,
    `Takes effect: ${changesAtRuntime ? 'immediately' : 'after a restart'}${condition}`,
    ...(row.own === true ? ['Specific to Apogee'] : []),
  ])
}

function tlsEntry({ choices, help, key, type }: TlsKey): string {
  const values = type === 'bool' ? ['true', 'false'] : choices
  return entry(`### ${key}`, help, values === undefined ? [] : [`Values: ${values.join(', ')}`])
}

function inertEntry(row: ConfigKey, server: string): string {
  const isIgnored = row.refusedUnless === undefined
  return entry(headingOf(row, server), isIgnored ? `No effect. ${row.help}` : row.help)
}

/** Returns the table of Apache settings whose default differs in Apogee. */
export function differingDefaults(files: readonly ConfigFile[]): string {
  const lines = files.flatMap(({ server, table }) =>
    table.keys
      .filter(({ apache, why }) => apache !== undefined && why !== undefined)
      .map((row) => {
        const { apache, key, standard, unit, why } = describeKey(row)
        return [`\`${key}\``, server, shown(apache, unit), shown(standard, unit), why!]
      }),
  )
  return tableOf(['Setting', 'Server', 'Apache', 'Apogee', 'Reason'], lines)
}

/** Replaces the text between the two comments that mark a generated part of a page. */
export function replaceGenerated(page: string, name: string, text: string): string {
  const pattern = new RegExp(`(<!-- ${name}: .* -->\\n)[\\s\\S]*?(<!-- end of ${name} -->)`)
  if (!pattern.test(page)) throw new Error(`the page has no place for ${name}`)
  return page.replace(pattern, (_, start: string, end: string) => `${start}\n${text}\n${end}`)
}

/**
 * Formats a default value. Values that describe something of the machine, such as "the host name", are not formatted as
 * code.
 */
function shown(value: string | null, unit: string | null): string {
  if (value === null) return 'empty'
  if (value.includes(' the ') || value.startsWith('the ')) return value
  return unit === null ? `\`${value}\`` : `\`${value}\` ${unit}`
}

function tableOf(titles: readonly string[], rows: readonly (readonly string[])[]): string {
  const lines = [titles, titles.map(() => '---'), ...rows]
  return `${lines.map((cells) => `| ${cells.map(cell).join(' | ')} |`).join('\n')}\n`
}

function cell(text: string): string {
  return text.replaceAll('|', '\\|')
}
