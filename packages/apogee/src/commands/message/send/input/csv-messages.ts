import { usageError } from '../../../../cli/cli-error.ts'
import { didYouMean } from '../../../../cli/did-you-mean.ts'
import { looksLikeValue } from './csv-header.ts'
import {
  inputError,
  meantMember,
  messageOf,
  type Outgoing,
  type SharedParts,
  storedMessageOf,
} from './message-members.ts'

/** Options that assign columns to the parts of a message, by the names that the user has given. */
export interface CsvFlags {
  readonly csvSeparator?: string
  readonly bodyColumn?: string
  readonly keyColumn?: string
  readonly tagColumn?: string
  readonly jsonBody?: boolean
}

type Member = 'body' | 'keys' | 'tag' | 'shardingKey' | 'delayLevel' | 'delayMs'

/** Part of a message that a column with this name gives, in any letter case. */
const MEMBER_OF: Readonly<Record<string, Member>> = {
  body: 'body',
  key: 'keys',
  keys: 'keys',
  tag: 'tag',
  tags: 'tag',
  shardingkey: 'shardingKey',
  delaylevel: 'delayLevel',
  delayms: 'delayMs',
}

/** The columns by which the console's export is recognized, and the apostrophes that it adds for spreadsheets. */
const EXPORTED = ['topic', 'properties', 'encoding']
const GUARDS = /^'|(?<=[;\t\r\n])'(?=[\s"']*[=+\-@＝＋－＠])/g

/** Makes messages from the rows of one table. */
export class CsvMessages {
  private readonly columns: readonly string[]
  private readonly hasJsonBody: boolean
  /** Number of the column for each part of a message. */
  private readonly places: ReadonlyMap<Member, number>
  /** Columns that become properties, or members of the JSON body. */
  private readonly others: readonly number[]

  /**
   * Throws CLI_USAGE when a column of the options does not exist, and CLI_INPUT_INVALID when the header does not tell
   * which column is the body, or is ambiguous.
   */
  constructor(columns: readonly string[], flags: CsvFlags) {
    this.columns = columns
    this.hasJsonBody = flags.jsonBody === true
    const chosen = chosenPlaces(columns, flags)
    const usual = usualPlaces(columns, (member) =>
      member === 'body' && this.hasJsonBody ? false : !chosen.has(member),
    )
    this.places = new Map([...chosen, ...usual])
    // With a JSON body, a column that an option has chosen as the key belongs to the data, too. A column that is called
    // `key` does not.
    const taken = new Set(this.hasJsonBody ? usual.values() : this.places.values())
    this.others = columns.flatMap((name, place) => (name === '' || taken.has(place) ? [] : [place]))
    this.checkHeader()
  }

  /** Whether this can be the header: it has all columns that the options need. */
  static isHeader(columns: readonly string[], flags: CsvFlags): boolean {
    const body = flags.bodyColumn ?? (flags.jsonBody ? undefined : 'body')
    const wanted = [body, flags.keyColumn, flags.tagColumn]
    return wanted.every((name) => name === undefined || placeOf(columns, name) >= 0)
  }

  /** Returns a warning for each column that is sent as data, although its name resembles a message field or a value. */
  warnings(): string[] {
    return this.others.flatMap((place) => {
      const name = this.columns[place]!
      if (this.hasJsonBody && looksLikeValue(name))
        return [`the column name ${name} looks like a value: is the header line missing?`]
      const meant = meantMember(name)?.toLowerCase() ?? ''
      const member = Object.hasOwn(MEMBER_OF, meant) ? MEMBER_OF[meant] : undefined
      if (member === undefined || member === 'body' || this.places.has(member)) return []
      const role = this.hasJsonBody ? 'a field of the body' : 'a property'
      return [`the column ${name} is sent as ${role} (did you mean ${member}?)`]
    })
  }

  /** Makes a message from the cells of a row. Throws CLI_INPUT_INVALID. */
  message(label: string, cells: readonly string[], shared: SharedParts): Outgoing {
    if (!this.hasJsonBody && EXPORTED.every((name) => placeOf(this.columns, name) >= 0))
      return storedMessageOf(this.exported(label, cells), label, shared)
    const members: Record<string, unknown> = {}
    for (const [member, place] of this.places) {
      const value = memberOf(member, cells[place]!, label)
      if (value !== undefined) members[member] = value
    }
    if (this.hasJsonBody) {
      const data = this.others.map((place) => [this.columns[place]!, cells[place]!] as const)
      return messageOf({ ...members, body: Object.fromEntries(data) }, label, shared)
    }
    if (members['body'] === undefined) throw inputError(label, 'the body cell is empty')
    const properties = this.others
      .map((place) => [this.columns[place]!, cells[place]!.trim()] as const)
      .filter(([, value]) => value !== '')
    return messageOf({ ...members, properties: Object.fromEntries(properties) }, label, shared)
  }

  private exported(label: string, cells: readonly string[]): Record<string, unknown> {
    const textAt = (place: number) => cells[place]?.replace(GUARDS, '')
    const record: Record<string, unknown> = {}
    for (const [member, place] of this.places) record[member] = textAt(place)
    for (const name of ['topic', 'brokerName', 'encoding'])
      record[name] = textAt(placeOf(this.columns, name))?.trim()
    for (const name of ['properties', 'queueId', 'flag']) {
      try {
        record[name] = JSON.parse(textAt(placeOf(this.columns, name)) || 'null')
      } catch {
        throw inputError(label, `${name} must be valid JSON`)
      }
    }
    return record
  }

  private checkHeader(): void {
    const { columns } = this
    const twice = columns.find((name, place) => name !== '' && columns.indexOf(name) !== place)
    if (twice !== undefined) throw inputError('the header', `duplicate column ${twice}`)
    if (this.hasJsonBody || this.places.has('body')) return
    throw inputError(
      'the header',
      `no column named body; the columns are: ${namesOf(columns)}`,
      'select the body with --body-column NAME, or send the columns as a JSON object with --json-body',
    )
  }
}

/** Reads a part of a message from a cell; undefined when the cell is empty. */
function memberOf(member: Member, cell: string, label: string): string | number | undefined {
  const text = cell.trim()
  if (text === '') return undefined
  // Spaces around the text belong to the body.
  if (member === 'body') return cell
  if (member !== 'delayLevel' && member !== 'delayMs') return text
  if (/^[0-9]+$/.test(text)) return Number(text)
  throw inputError(label, `${member} must be an integer: ${JSON.stringify(text)}`)
}

function chosenPlaces(columns: readonly string[], flags: CsvFlags): Map<Member, number> {
  const chosen = new Map<Member, number>()
  const wanted = [
    ['--body-column', flags.bodyColumn, 'body'],
    ['--key-column', flags.keyColumn, 'keys'],
    ['--tag-column', flags.tagColumn, 'tag'],
  ] as const
  for (const [option, name, member] of wanted) {
    if (name === undefined) continue
    const place = placeOf(columns, name)
    if (place < 0) {
      const meant = didYouMean(name, columns)
      const text = `${option}: no column named ${name}; the columns are: ${namesOf(columns)}`
      throw usageError(text, meant === null ? undefined : `did you mean ${meant}?`)
    }
    chosen.set(member, place)
  }
  return chosen
}

/** Assigns columns to the parts of a message by their names. */
function usualPlaces(
  columns: readonly string[],
  isOpen: (member: Member) => boolean,
): Map<Member, number> {
  const usual = new Map<Member, number>()
  for (const [place, name] of columns.entries()) {
    const lower = name.toLowerCase()
    const member = Object.hasOwn(MEMBER_OF, lower) ? MEMBER_OF[lower] : undefined
    if (member === undefined || !isOpen(member)) continue
    const before = usual.get(member)
    if (before !== undefined) {
      const text = `columns ${columns[before]} and ${name} map to the same message field`
      throw inputError(
        'the header',
        text,
        'choose one with --key-column, --tag-column or --body-column',
      )
    }
    usual.set(member, place)
  }
  return usual
}

function placeOf(columns: readonly string[], name: string): number {
  const exact = columns.indexOf(name)
  if (exact >= 0) return exact
  const letters = (text: string): string => text.replace(/\s/g, '').toLowerCase()
  return columns.findIndex((column) => letters(column) === letters(name))
}

function namesOf(columns: readonly string[]): string {
  return columns.map((name) => (name === '' ? '(no name)' : name)).join(', ')
}
