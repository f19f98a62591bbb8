// Uses Stryker's instrumenter, which puts all mutants of a file into one text, each behind a switch.
import { cpSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { installTools } from '../test/install-tools.ts'

const ROOT = join(import.meta.dirname, '../..')
const LOG_METHODS = ['debug', 'info', 'warn', 'error']

export interface Mutant {
  readonly id: string
  readonly fileName: string
  /** Lines and columns count from 0. */
  readonly location: Record<'start' | 'end', { line: number; column: number }>
  readonly replacement: string
  readonly status?: 'Ignored'
}

interface Instrumenter {
  instrument(
    files: { name: string; content: string; mutate: true }[],
    options: object,
  ): Promise<{ files: { name: string; content: string }[]; mutants: Mutant[] }>
}

/** The part of Babel's NodePath that is used here. */
interface NodePath {
  readonly key: string | number
  readonly node: SyntaxNode
  readonly parent: SyntaxNode
}

interface SyntaxNode {
  readonly type: string
  readonly expression?: SyntaxNode
  readonly callee?: { name?: string; property?: { name?: string } }
}

/** Returns the mutants of the files, and their instrumented texts by absolute path. */
export async function instrument(
  sources: readonly string[],
): Promise<{ mutants: Mutant[]; texts: Map<string, string> }> {
  const inputs = sources.map((source) => {
    const name = join(ROOT, source)
    return { name, content: readFileSync(name, 'utf8'), mutate: true as const }
  })
  const options = { plugins: null, excludedMutations: [], ignorers: [{ shouldIgnore }] }
  const { files, mutants } = await loadInstrumenter().instrument(inputs, options)
  return {
    mutants: mutants.filter(({ status }) => status !== 'Ignored'),
    texts: new Map(files.map(({ content, name }) => [name, content])),
  }
}

function shouldIgnore({ key, node, parent }: NodePath): string | undefined {
  if (node.expression?.callee?.name === 'assert') return 'No test can violate an assertion.'
  const isLogged = key === 1 && LOG_METHODS.includes(parent.callee?.property?.name ?? '')
  return isLogged && node.type === 'StringLiteral'
    ? 'Tests match events, not sentences.'
    : undefined
}

function loadInstrumenter(): Instrumenter {
  // A node_modules below scripts/ would match the patterns for test files.
  const folder = join(ROOT, '.cache/stryker')
  cpSync(join(import.meta.dirname, 'stryker'), folder, { recursive: true })
  installTools(folder)
  const library = createRequire(`${folder}/`)('@stryker-mutator/instrumenter') as {
    Instrumenter: new (logger: object) => Instrumenter
  }
  return new library.Instrumenter({ debug() {}, info() {}, isDebugEnabled: () => false })
}
