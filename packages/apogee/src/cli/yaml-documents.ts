// Reads and writes the YAML files of administration commands.
import { AdminError, AdminErrorCode, type DocumentNode } from '@apogee/admin'
import {
  Document,
  isAlias,
  isMap,
  isScalar,
  isSeq,
  LineCounter,
  type ParsedNode,
  parseDocument,
  visit,
} from 'yaml'
import { yamlReason } from './yaml-reasons.ts'

/** Parses YAML, and so JSON too. Throws ADMIN_FILE with the line. */
export function parseYaml(text: string, file: string): DocumentNode {
  const lineCounter = new LineCounter()
  // With the failsafe schema every value is a text, so a name or a password that looks like a number keeps its digits.
  const how = { schema: 'failsafe', uniqueKeys: false, prettyErrors: false } as const
  const document = parseDocument(text.replaceAll(/\r\n?/g, '\n'), { ...how, lineCounter })
  const tree = new Tree(file, lineCounter)
  const [error] = [...document.errors, ...document.warnings]
  if (error === undefined) return tree.nodeOf(document.contents, 0)
  return tree.fail(error.pos[0], `not valid YAML: ${yamlReason(error.code)}`)
}

class Tree {
  private readonly file: string
  private readonly lines: LineCounter
  private readonly anchors = new Map<string, DocumentNode['value']>()

  constructor(file: string, lines: LineCounter) {
    this.file = file
    this.lines = lines
  }

  /** `offset` is where the member begins. For a member with a name, that is the name. */
  nodeOf(node: ParsedNode | null, offset: number): DocumentNode {
    const value = this.valueOf(node, offset)
    if (node !== null && !isAlias(node) && node.anchor) this.anchors.set(node.anchor, value)
    return { line: this.lineAt(offset), value }
  }

  fail(offset: number, problem: string): never {
    throw new AdminError(AdminErrorCode.FILE, `${this.file}:${this.lineAt(offset)}: ${problem}`)
  }

  private valueOf(node: ParsedNode | null, offset: number): DocumentNode['value'] {
    if (isAlias(node)) {
      const value = this.anchors.get(node.source)
      return value === undefined
        ? this.fail(offset, 'a value that begins with * needs quotes')
        : value
    }
    if (isSeq(node)) return node.items.map((item) => this.nodeOf(item, item.range[0]))
    if (!isMap(node)) {
      const text = typeof node?.value === 'string' ? node.value : ''
      return (node === null || node.type === 'PLAIN') && /^(?:|~|null)$/.test(text) ? null : text
    }
    const members = new Map<string, DocumentNode>()
    for (const { key, value } of node.items) {
      if (!isScalar(key)) this.fail(node.range[0], 'a field name must be a string')
      const [name, at] = [String(key.value), key.range[0]]
      const before = members.get(name)
      if (before !== undefined) this.fail(at, `${name} is already defined on line ${before.line}`)
      members.set(name, this.nodeOf(value, at))
    }
    return members
  }

  private lineAt(offset: number): number {
    return Math.max(1, this.lines.linePos(offset).line)
  }
}

/** Formats a value as YAML. Lists of plain values stand on one line. */
export function formatYaml(value: unknown): string {
  const document = new Document(value, { aliasDuplicateObjects: false })
  visit(document, {
    Seq: (_, list) => {
      list.flow = list.items.every(isScalar)
    },
  })
  return document.toString({ lineWidth: 0, flowCollectionPadding: false })
}
