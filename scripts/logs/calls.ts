// Finds the calls of loggers in source files, and reads their levels, events and sentences from the syntax trees.
import {
  type CallExpression,
  isBinaryExpression,
  isCallExpression,
  isConditionalExpression,
  isElementAccessExpression,
  isIdentifier,
  isLiteralTypeNode,
  isNoSubstitutionTemplateLiteral,
  isObjectLiteralExpression,
  isParenthesizedExpression,
  isPropertyAccessExpression,
  isPropertyAssignment,
  isShorthandPropertyAssignment,
  isSpreadAssignment,
  isStringLiteral,
  isTemplateExpression,
  isUnionTypeNode,
  isVariableStatement,
  type Node,
  type ParameterDeclaration,
  SyntaxKind,
} from 'typescript/unstable/ast'
import { createVirtualFileSystem } from 'typescript/unstable/fs'
import { API } from 'typescript/unstable/sync'

/**
 * A call of a logger; one that chooses between events counts once for each. A list has several entries when the call
 * chooses with `?:`, and none when it cannot be read.
 */
export interface LogCall {
  /** `path:line`. */
  readonly place: string
  readonly levels: readonly string[]
  /** Null when it is not a literal. */
  readonly event: string | null
  /** Values that are known only at run time are shown as `…`. */
  readonly sentences: readonly string[]
  readonly fieldNames: readonly string[]
}

/** A text that an expression has when these conditions, given as source text, have these values. */
interface Choice {
  readonly text: string
  readonly when: readonly (readonly [condition: string, value: boolean])[]
}

const LEVEL = /^(?:debug|info|warn|error)$/
const LOGGER = /(?:log|logger|limited)$/i
const MAY_LOG = /\.(?:debug|info|warn|error)\b|log\[/i

/** Reads the calls in `sources`, which maps paths to texts. */
export function logCalls(sources: ReadonlyMap<string, string>): LogCall[] {
  const paths = [...sources].filter(([, text]) => MAY_LOG.test(text)).map(([path]) => path)
  const config = '/logs/tsconfig.json'
  const compilerOptions = { noLib: true, noResolve: true, types: [] }
  const files = Object.fromEntries(paths.map((path) => [`/logs/${path}`, sources.get(path)!]))
  files[config] = JSON.stringify({ compilerOptions, files: paths })
  const api = new API({ cwd: '/logs', fs: createVirtualFileSystem(files) })
  const calls: LogCall[] = []
  try {
    const { program } = api.updateSnapshot({ openProjects: [config] }).getProject(config)!
    for (const path of paths) {
      const tree = program.getSourceFile(`/logs/${path}`)!
      const visit = (node: Node): void => {
        for (const call of isCallExpression(node) ? readCall(node) : []) {
          const { line } = tree.getLineAndCharacterOfPosition(node.getStart(tree))
          calls.push({ place: `${path}:${line + 1}`, ...call })
        }
        node.forEachChild(visit)
      }
      tree.forEachChild(visit)
    }
  } finally {
    api.close()
  }
  return calls
}

/** Reads `log.warn(fields, sentence)`, `log[level](…)` and LimitedLog's `warn(event, fields, sentence)`. */
function readCall({
  arguments: args,
  expression: callee,
}: CallExpression): Omit<LogCall, 'place'>[] {
  const isNamed = isPropertyAccessExpression(callee) && LEVEL.test(callee.name.text)
  const [first] = args
  if (first === undefined || !(isNamed || isElementAccessExpression(callee))) return []
  const isLimited = args.length === 3 || textsOf(first).length > 0
  const fields = fieldsOf(args[isLimited ? 1 : 0])
  const event = isLimited ? first : fields.get('event')
  const sentence = args[isLimited ? 2 : 1]
  if (!LOGGER.test(callee.expression.getText()) && !fields.has('event')) return []
  // A logger that wraps another one passes on what its callers give it.
  if (
    event === undefined &&
    sentence !== undefined &&
    isIdentifier(sentence) &&
    constantOf(sentence) === undefined
  )
    return []
  const events = textsOf(event)
  return (events.length === 0 ? [null] : events).map((one) => {
    // Keep what the call chooses under the same conditions as this event.
    const chosen = (node: Node | undefined): string[] =>
      textsOf(node)
        .filter(({ when }) => when.every(([test, is]) => new Map(one?.when).get(test) !== !is))
        .map(({ text }) => text)
    return {
      levels: isElementAccessExpression(callee)
        ? chosen(callee.argumentExpression)
        : [callee.name.text],
      event: one?.text ?? null,
      sentences: chosen(sentence),
      fieldNames: [...fields.keys()],
    }
  })
}

/** Returns what the same file says of a name: the value of a variable, or the union that is the type of a parameter. */
function constantOf(name: Node): Node | undefined {
  const text = name.getText()
  for (let scope: Node | undefined = name; scope !== undefined; scope = scope.parent) {
    const { parameters, statements } = scope as {
      parameters?: ParameterDeclaration[]
      statements?: Node[]
    }
    const parameter = parameters?.find((one) => one.name.getText() === text)
    if (parameter !== undefined)
      return parameter.type !== undefined && isUnionTypeNode(parameter.type)
        ? parameter.type
        : undefined
    for (const statement of statements ?? []) {
      if (!isVariableStatement(statement)) continue
      const found = statement.declarationList.declarations.find(
        (one) => one.name.getText() === text,
      )
      if (found !== undefined) return found.initializer
    }
  }
  return undefined
}

/** Returns the members of an object literal with their values, also those that it spreads from constants. */
function fieldsOf(node: Node | undefined): Map<string, Node> {
  if (node !== undefined && isIdentifier(node)) return fieldsOf(constantOf(node))
  if (node === undefined || !isObjectLiteralExpression(node)) return new Map()
  return new Map(
    node.properties.flatMap((one): [string, Node][] => {
      if (isSpreadAssignment(one)) return [...fieldsOf(one.expression)]
      if (isShorthandPropertyAssignment(one)) return [[one.name.getText(), one.name]]
      return isPropertyAssignment(one) ? [[one.name.getText(), one.initializer]] : []
    }),
  )
}

/** Returns the texts that an expression can have; none when it is not made of literals. */
function textsOf(node: Node | undefined): Choice[] {
  if (node === undefined) return []
  if (isStringLiteral(node) || isNoSubstitutionTemplateLiteral(node))
    return [{ text: node.text, when: [] }]
  if (isIdentifier(node)) return textsOf(constantOf(node))
  if (isUnionTypeNode(node))
    return node.types.flatMap((one) => (isLiteralTypeNode(one) ? textsOf(one.literal) : []))
  if (isParenthesizedExpression(node)) return textsOf(node.expression)
  if (isConditionalExpression(node)) {
    const branches = [true, false].map((is) =>
      textsOf(is ? node.whenTrue : node.whenFalse).map(
        ({ text, when }): Choice => ({ text, when: [...when, [node.condition.getText(), is]] }),
      ),
    )
    return branches.some((texts) => texts.length === 0) ? [] : branches.flat()
  }
  if (isTemplateExpression(node)) {
    const spans = node.templateSpans.map((one) => `${partOf(one.expression)}${one.literal.text}`)
    return [{ text: `${node.head.text}${spans.join('')}`, when: [] }]
  }
  const isSum = isBinaryExpression(node) && node.operatorToken.kind === SyntaxKind.PlusToken
  return isSum ? [{ text: `${partOf(node.left)}${partOf(node.right)}`, when: [] }] : []
}

function partOf(node: Node): string {
  const texts = textsOf(node)
  return texts.length === 1 ? texts[0]!.text : '…'
}
