// Writes the OpenAPI description of the console's API from the types of its contract. With --check, only compares.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { API, type Checker, type Symbol as TypeSymbol } from 'typescript/unstable/sync'
import { type JsonSchema, Schemas } from './openapi/schemas.ts'

const root = join(import.meta.dirname, '..')
const folder = join(root, 'packages/console/src/api')
/** The interfaces of the contract, with the tag that their calls get. */
const PARTS = { SessionCalls: 'session', Queries: 'queries', Changes: 'changes' }

const ERROR: JsonSchema = {
  type: 'object',
  required: ['error'],
  properties: {
    error: {
      type: 'object',
      required: ['code', 'message'],
      properties: {
        code: { type: 'string', description: 'Stable: it begins with ADMIN_ or CONSOLE_.' },
        message: { type: 'string' },
        hint: { type: ['string', 'null'] },
      },
    },
  },
}

function operationOf(checker: Checker, schemas: Schemas, call: TypeSymbol, tag: string): object {
  const typeOf = (name: string) =>
    checker.getTypeOfSymbol(checker.getPropertyOfType(checker.getTypeOfSymbol(call)!, name)!)!
  const output = typeOf('output')
  const answer =
    output.getSymbol()?.name === 'AsyncIterable' && output.isTypeReference()
      ? {
          'application/x-ndjson': {
            schema: schemas.ofOutput(checker.getTypeArguments(output)[0]!),
          },
        }
      : { 'application/json': { schema: schemas.ofOutput(output) } }
  return {
    operationId: call.name,
    summary: call.getDocumentationComment(checker),
    tags: [tag],
    ...(tag === 'session' ? { security: [] } : {}),
    requestBody: { content: { 'application/json': { schema: schemas.ofInput(typeOf('input')) } } },
    responses: {
      200: { description: 'The result.', content: answer },
      default: { $ref: '#/components/responses/Error' },
    },
  }
}

/** Returns the document with one line for each call and each named type, so that a change makes a short diff. */
function documentText(api: API): string {
  const config = join(root, 'packages/console/tsconfig.json')
  const { checker, program } = api.updateSnapshot({ openProjects: [config] }).getProject(config)!
  const contract = checker.getSymbolAtLocation(program.getSourceFile(join(folder, 'contract.ts'))!)!
  const schemas = new Schemas(checker)
  const paths = Object.entries(PARTS).flatMap(([name, tag]) => {
    const part = checker.getDeclaredTypeOfSymbol(checker.getMemberInModuleExports(contract, name)!)
    return checker
      .getPropertiesOfType(part)
      .map((call) => [`/${call.name}`, { post: operationOf(checker, schemas, call, tag) }] as const)
  })
  const lines = (entries: Iterable<readonly [string, unknown]>): string =>
    Array.from(entries, ([key, value]) => `    "${key}": ${JSON.stringify(value)}`).join(',\n')
  const failure = {
    description: 'The call has failed.',
    content: { 'application/json': { schema: ERROR } },
  }
  return `{
  "openapi": "3.1.0",
  "info": { "title": "The API of Apogee's console", "version": "see the served document" },
  "servers": [{ "url": "." }],
  "security": [{ "basic": [] }, {}],
  "paths": {
${lines(paths)}
  },
  "components": {
    "securitySchemes": { "basic": { "type": "http", "scheme": "basic", "description": "A user of the cluster." } },
    "responses": { "Error": ${JSON.stringify(failure)} },
    "schemas": {
${lines(schemas.named)}
    }
  }
}
`
}

const api = new API({ cwd: root })
try {
  const text = documentText(api)
  const path = join(folder, 'openapi.json')
  if (!process.argv.includes('--check')) writeFileSync(path, text)
  else if (readFileSync(path, 'utf8') !== text) {
    console.error('packages/console/src/api/openapi.json is out of date: npm run generate')
    process.exitCode = 1
  }
} finally {
  api.close()
}
