// Creates the Markdown pages of the reference.
import { AREAS, areaOf } from './areas.ts'
import { type Documented, type Member, splitDefault } from './model.ts'

/** A public name with the packages that export it. */
export interface PublicName {
  readonly documented: Documented
  readonly packages: readonly string[]
}

const GENERATED = '<!-- Generated from the docstrings by `npm run generate`: edit those. -->'

/** Returns the text of each page by its file name in docs/reference/api. */
export function referencePages(names: readonly PublicName[]): Map<string, string> {
  const pages = new Map<string, string>()
  const lists: string[] = []
  for (const area of AREAS) {
    const own = names.filter(
      ({ documented, packages }) => areaOf(documented.name, packages) === area,
    )
    if (own.length === 0) continue
    // Entry points come first, because their descriptions have the introductory examples.
    const rank = ({ documented }: PublicName): number =>
      documented.name === area.entryPoint ? 0 : 1
    own.sort((a, b) => rank(a) - rank(b))
    const sections = [...own.map(section), ...own.flatMap(typesSection)]
    pages.set(
      `${area.page}.md`,
      `${GENERATED}\n\n# ${area.title}\n\n${area.intro}\n\n${sections.join('\n\n')}\n`,
    )
    const rows = own.map(({ documented }) => indexRow(area.page, documented))
    lists.push(
      `## ${area.title}\n\n${area.intro}\n\n| Name | Summary |\n|---|---|\n${rows.join('\n')}`,
    )
  }
  const intro =
    'These pages describe every name that can be imported from `apogee`. `@apogee/client` exports the same names, except for those under Administration and Embedded test clusters.'
  const guide = 'The [Node.js guide](../../guide/nodejs/README.md) shows how to use them.'
  pages.set(
    'README.md',
    `${GENERATED}\n\n# Node.js API reference\n\n${intro}\n${guide}\n\n${lists.join('\n\n')}\n`,
  )
  return pages
}

function indexRow(page: string, { name, doc }: Documented): string {
  const summary = firstSentence(doc)
  return `| [\`${name}\`](${page}.md#${name.toLowerCase()}) | ${cell(summary)} |`
}

function firstSentence(doc: string): string {
  const text = doc.split('\n\n')[0]!.replace(/\s+/g, ' ').trim()
  return /^.*?\.(?=\s|$)/.exec(text)?.[0] ?? text
}

function section({ documented }: PublicName): string {
  const { name, kind, signature, doc, members } = documented
  const parts = [`## ${name}`, fenced(signature), doc]
  if (kind === 'class') parts.push(...classMembers(members))
  else if (kind === 'value') parts.push(...table(members, 'Value'))
  else if (kind === 'interface') parts.push(...table(members, 'Type'))
  return parts.filter((part) => part !== '').join('\n\n')
}

function classMembers(members: readonly Member[]): string[] {
  const properties = members.filter(({ kind }) => kind === 'property')
  const methods = members.filter(({ kind }) => kind !== 'property')
  const groups = properties.flatMap(({ name, doc, operations }) =>
    operations === undefined ? [] : [`## admin.${name}`, doc, ...calls(operations, `${name}.`)],
  )
  const rows = properties.map((one) =>
    one.operations === undefined
      ? one
      : { ...one, doc: `[${firstSentence(one.doc)}](#admin${one.name.toLowerCase()})` },
  )
  return [...table(rows, 'Type'), ...calls(methods, ''), ...groups]
}

function typesSection({ documented: { operationTypes = [] } }: PublicName): string[] {
  if (operationTypes.length === 0) return []
  const intro =
    'The operations take and return these types, listed in order of first use. They cannot be imported by name.'
  const text = operationTypes.join('\n').replace(/^( +)readonly /gm, '$1')
  return ['## Parameter and result types', intro, fenced(text)]
}

function calls(methods: readonly Member[], prefix: string): string[] {
  return [...Map.groupBy(methods, ({ name }) => name)].map(([name, overloads]) => {
    const title = name === 'constructor' ? 'constructor' : `${prefix}${name}()`
    const docs = [...new Set(overloads.map(({ doc }) => doc))].filter((doc) => doc !== '')
    const text = fenced(overloads.map(({ signature }) => signature).join('\n'))
    return [`### ${title}`, text, ...docs].join('\n\n')
  })
}

/** Formats members as a table. The column for defaults is left out when no member has one. */
function table(members: readonly Member[], typeTitle: string): string[] {
  if (members.length === 0) return []
  const rows = members.map((member) => ({ member, ...splitDefault(member.doc) }))
  const hasDefaults = rows.some(({ value }) => value !== null)
  const titles = ['Name', typeTitle, ...(hasDefaults ? ['Default'] : []), 'Description']
  const head = `| ${titles.join(' | ')} |\n|${'---|'.repeat(titles.length)}`
  const lines = rows.map(({ member, text, value }) => {
    const { name, optional, type } = member
    const shown = [`\`${name}${optional ? '?' : ''}\``, code(type)]
    if (hasDefaults) shown.push(value === null ? '' : cell(value))
    return `| ${[...shown, cell(text)].join(' | ')} |`
  })
  return [`${head}\n${lines.join('\n')}`]
}

function fenced(text: string): string {
  return `\`\`\`ts\n${text}\n\`\`\``
}

function code(text: string): string {
  return `\`${cell(text)}\``
}

/** Formats text so that it does not end its table cell. */
function cell(text: string): string {
  return text.replace(/\s+/g, ' ').replaceAll('|', '\\|').trim()
}
