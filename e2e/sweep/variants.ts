// Derives requests that differ from a valid one in one respect.
import { int, type Request } from './link.ts'

export interface Variant {
  readonly title: string
  apply(request: Request): Request
}

export const VALID = 'valid'

const LANGUAGES = ['CPP', 'DOTNET', 'PYTHON', 'ERLANG', 'GO', 'RUST', 'NODE_JS', 'OTHER', 'LUA']
/** 3.0.0, 4.3.2, 4.9.3 and a future version. */
const VERSIONS = [0, 277, 399, 900]
/** The byte offsets of the redundant fields in a batch entry. */
const REDUNDANT = { size: 0, 'magic number': 4, checksum: 8 }

function ofHeader(title: string, header: Request['header']): Variant {
  return { title, apply: (request) => ({ ...request, header: { ...request.header, ...header } }) }
}

const OF_EVERY_REQUEST: readonly Variant[] = [
  { title: VALID, apply: (request) => request },
  {
    title: 'unknown field',
    apply: (request) => ({ ...request, fields: { ...request.fields, unknown: 'x' } }),
  },
  {
    title: 'unquoted values',
    apply: (request) => ({ ...request, isUnquoted: true }),
  },
  ofHeader('unknown standard field', { unknown: { nested: [1] } }),
  ofHeader('remark', { remark: 'x' }),
  ...['flag', 'language', 'version', 'serializeTypeCurrentRPC'].map((name) =>
    ofHeader(`no ${name} in the frame`, { [name]: undefined }),
  ),
  ofHeader('language as a number', { language: 9 }),
  ofHeader('empty language', { language: '' }),
  ofHeader('empty version', { version: '' }),
  ofHeader('quoted version', { version: '401' }),
  ...LANGUAGES.map((language) => ofHeader(`language ${language}`, { language })),
  ...VERSIONS.map((version) => ofHeader(`version ${version}`, { version })),
]

/** Returns a copy of `value` with another value at `path`. JSON omits `undefined`. */
function replaced(value: unknown, [key, ...rest]: readonly string[], next: unknown): unknown {
  if (key === undefined) return next
  const copy = structuredClone(value) as Record<string, unknown>
  copy[key] = replaced(copy[key], rest, next)
  return copy
}

function pathsOf(value: unknown, path: readonly string[] = []): string[][] {
  if (typeof value !== 'object' || value === null) return []
  return Object.entries(value).flatMap(([key, inner]) => [
    ...(Array.isArray(value) ? [] : [[...path, key]]),
    ...pathsOf(inner, [...path, key]),
  ])
}

function fieldVariants(name: string): Variant[] {
  const without = (request: Request): Request => {
    const others = Object.entries(request.fields ?? {}).filter(([key]) => key !== name)
    return { ...request, fields: Object.fromEntries(others) }
  }
  return [
    { title: `no ${name}`, apply: without },
    {
      title: `empty ${name}`,
      apply: (request) => ({ ...request, fields: { ...request.fields, [name]: '' } }),
    },
  ]
}

function bodyVariants(body: object): Variant[] {
  const change = (title: string, path: string[], value: unknown): Variant => ({
    title,
    apply: (request) => ({ ...request, body: replaced(request.body, path, value) as object }),
  })
  const changes = pathsOf(body).flatMap((path) => {
    const name = ['body', ...path.filter((key) => key !== '0')].join('.')
    return [change(`no ${name}`, path, undefined), change(`empty ${name}`, path, '')]
  })
  return [change('unknown body field', ['unknown'], { nested: [1] }), ...changes]
}

function batchVariants(): Variant[] {
  const changes: Record<string, (value: number) => number> = {
    zero: () => 0,
    negative: () => -1,
    small: (value) => value - 4,
    large: (value) => value + 4,
    huge: () => 2 ** 31 - 1,
  }
  return Object.entries(REDUNDANT).flatMap(([field, at]) =>
    Object.entries(changes).map(([kind, change]) => ({
      title: `${kind} entry ${field}`,
      apply: (request: Request) => {
        const valid = request.body as Buffer
        const body = Buffer.from(valid)
        for (let start = 0; start < body.length; start += valid.readInt32BE(start))
          int(change(valid.readInt32BE(start + at))).copy(body, start + at)
        return { ...request, body }
      },
    })),
  )
}

export function variantsOf({ body, code, fields = {} }: Request, isBatch: boolean): Variant[] {
  const variants = [...OF_EVERY_REQUEST, ...Object.keys(fields).flatMap(fieldVariants)]
  // A binary header has only 16 bits for the code.
  if (code < 2 ** 15)
    variants.push({ title: 'binary', apply: (one) => ({ ...one, isBinary: true }) })
  if (Object.keys(fields).length === 0)
    variants.push(ofHeader('no extFields', { extFields: undefined }))
  if (isBatch) variants.push(...batchVariants())
  if (body !== undefined && !Buffer.isBuffer(body)) variants.push(...bodyVariants(body))
  return variants
}
