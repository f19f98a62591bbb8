import { deepEqual, equal, fail, rejects, throws } from 'node:assert/strict'
import { test } from 'node:test'
import { toArray } from '../../../../testing/to-array.ts'
import { CsvMessages } from './csv-messages.ts'
import { readCsv } from './csv-rows.ts'
import { JsonMessages } from './json-messages.ts'
import { jsonValues } from './json-values.ts'
import { LineRanges } from './line-ranges.ts'
import { BlankLines, textLines } from './text-lines.ts'

const JSON_MESSAGES = new JsonMessages(fail)
const SHARED = { keys: [], properties: {} }

/** As a decoder gives it: whole lines. */
async function* texts(text: string, linesEach = 1): AsyncGenerator<string> {
  const lines = text.split(/(?<=\n)/)
  for (let at = 0; at < lines.length; at += linesEach) {
    yield lines.slice(at, at + linesEach).join('')
  }
}

async function values(text: string): Promise<[label: string, value: unknown][]> {
  const parts = await toArray(jsonValues(textLines(texts(text)), new BlankLines()))
  return parts.map(({ label, value }) => [label, JSON.parse(value)])
}

test('JSON values are lines, elements of an array, or go over several lines', async () => {
  deepEqual(await values('{"a":1}\n\n{"a":2}\n'), [
    ['line 1', { a: 1 }],
    ['line 3', { a: 2 }],
  ])
  const text = '[{"a":"]},{\\"["},\n  {"a":[1,{"b":2}]},{\n"a":3}\n, {"a":4}]\n'
  deepEqual(await values(text), [
    ['message 1 (line 1)', { a: ']},{"[' }],
    ['message 2 (line 2)', { a: [1, { b: 2 }] }],
    ['message 3 (line 2)', { a: 3 }],
    ['message 4 (line 4)', { a: 4 }],
  ])
  deepEqual(await values('\n{\n  "a": "{"\n}\n{\n  "a": 2\n}\n'), [
    ['message 1 (line 2)', { a: '{' }],
    ['message 2 (line 5)', { a: 2 }],
  ])
  deepEqual(await values('[]\n'), [])
})

test('an array that is cut off is not taken for a whole one', async () => {
  for (const text of ['[{"a":1}', '[{"a":1},', '[{"a":1},{"a"', '[']) {
    await rejects(values(text), SyntaxError, text)
  }
})

test('a line of JSON says what the flags do not', () => {
  const shared = { keys: ['f'], properties: { a: '1' }, tag: 'flag' }
  const read = (text: string): unknown => JSON_MESSAGES.message('line 1', text, shared)
  deepEqual(read('{"body":"b"}'), { ...shared, body: Buffer.from('b') })
  const line =
    '{"body":{"id":1},"tag":"t","keys":["x"],"properties":{"n":5,"a":"2","none":null},"delayLevel":3,"messageId":"passed over"}'
  deepEqual(read(line), {
    body: Buffer.from('{"id":1}'),
    tag: 't',
    keys: ['x'],
    properties: { a: '2', n: '5' },
    delayLevel: 3,
  })
  deepEqual(read('{"bodyBase64":"//4=","tag":null,"keys":"a  b"}'), {
    ...shared,
    body: Buffer.from([0xff, 0xfe]),
    keys: ['a', 'b'],
  })
  deepEqual(read('{"body":"b","tags":"t"}'), { ...shared, body: Buffer.from('b'), tag: 't' })
})

test('a line that cannot be read is told by its number', () => {
  const wrong = [
    '{',
    '[]',
    '"x"',
    '{}',
    '{"body":"x","tag":5}',
    '{"body":"x","keys":[1]}',
    '{"body":"x","properties":{"a":{}}}',
    '{"bodyBase64":"?"}',
  ]
  for (const text of wrong) {
    throws(
      () => JSON_MESSAGES.message('line 7', text, SHARED),
      { code: 'CLI_INPUT_INVALID', message: /^line 7: / },
      text,
    )
  }
})

type Row = [label: string, body: string, keys: readonly string[], properties: object]

async function rows(
  text: string,
  flags: ConstructorParameters<typeof CsvMessages>[1] = {},
  warn: (text: string) => void = fail,
): Promise<Row[]> {
  const isHeader = (columns: readonly string[]): boolean => CsvMessages.isHeader(columns, flags)
  const table = await readCsv(texts(text, 3), flags.csvSeparator, isHeader, new BlankLines(), warn)
  if (table === null) return []
  const messages = new CsvMessages(table.columns, flags)
  const found: Row[] = []
  for await (const row of table.rows) {
    const { body, keys, properties, tag } = messages.message(row.label, row.value(), SHARED)
    const more = tag === undefined ? properties : { ...properties, tag }
    found.push([row.label, body.toString(), keys, more])
  }
  return found
}

const TABLE = 'key,tag,body,region\nk1,a,first,eu\nk2,,"x, ""y""\nz",\n'
const ROWS: Row[] = [
  ['line 2', 'first', ['k1'], { region: 'eu', tag: 'a' }],
  ['line 3', 'x, "y"\nz', ['k2'], {}],
]

test('a table is read as spreadsheets save it', async () => {
  deepEqual(await rows(TABLE), ROWS)
  const forms = {
    semicolons: 'key;tag;body;region\nk1;a;first;eu\nk2;;"x, ""y""\nz";\n',
    tabs: 'key\ttag\tbody\tregion\nk1\ta\tfirst\teu\nk2\t\t"x, ""y""\nz"\t\n',
    'letter case and spaces': ' Key , TAGS ,Body,region \nk1,a,first, eu \nk2,,"x, ""y""\nz", \n',
    'spaces behind separators': 'key, tag, body, region\nk1, a, first, eu\nk2, , "x, ""y""\nz", \n',
    'empty columns and rows':
      'key,tag,body,region,,\nk1,a,first,eu,,\nk2,,"x, ""y""\nz",,,\n,,,,,\n',
    'everything in quotes':
      '"key","tag","body","region"\n"k1","a","first","eu"\n"k2","","x, ""y""\nz",""\n',
  }
  for (const [form, text] of Object.entries(forms)) deepEqual(await rows(text), ROWS, form)
  const named = await rows('sep=;\n\nkey;body\nk,1;a,b\n')
  deepEqual(named, [['line 4', 'a,b', ['k,1'], {}]])
  deepEqual(await rows('body\n{"a":1}\n'), [['line 2', '{"a":1}', [], {}]])
  deepEqual(await rows('\n\n'), [])
})

test('columns are chosen by name, and the rest is a JSON object if asked', async () => {
  const text = 'id|key|text|n\n7|k|hello|05\n'
  const flags = { csvSeparator: '|', keyColumn: 'ID' }
  deepEqual(await rows(text, { ...flags, bodyColumn: 'text', tagColumn: 'n' }), [
    ['line 2', 'hello', ['7'], { key: 'k', tag: '05' }],
  ])
  deepEqual(await rows(text, { ...flags, jsonBody: true }), [
    ['line 2', '{"id":"7","key":"k","text":"hello","n":"05"}', ['7'], {}],
  ])
  deepEqual(await rows('key,a\nk,1\n', { jsonBody: true }), [['line 2', '{"a":"1"}', ['k'], {}]])
})

test('a table that means nothing certain is refused, with line and cause', async () => {
  const wrong: [text: string, message: RegExp][] = [
    ['Report,,\n\nkey,tag,body\n', /^the header: no column named body; the columns are: Report/],
    ['key,keys,body\n', /^the header: columns key and keys map to the same/],
    ['body,a,a\n', /^the header: duplicate column a$/],
    ['a;body,c\nx\n', /^line 1: ambiguous separator: the header has , and ;/],
    ['key,body\nk,1\nk\n', /^line 3: 1 cells, but the header has 2 columns$/],
    ['key,body\nk,{"a":1,"b":2}\n', /^line 2: mismatched quotes in the cell/],
    ['key,body\nk,a, b\n', /^line 2: cell 3 .* has no column/],
    ['key,body\nk,"a"b\n', /^line 2: mismatched quotes in the cell/],
    ['key,body\nk, "a,b"\n', /^line 2: mismatched quotes in the cell/],
    ['key,body\nk,a\nk,"b\nk,c\n', /^line 3: a quote is opened in this row and never closed$/],
    ['key,body\nk,\n', /^line 2: the body cell is empty$/],
    ['body,delayMs\nx,soon\n', /^line 2: delayMs must be an integer: "soon"$/],
  ]
  for (const [text, message] of wrong) {
    await rejects(rows(text), { code: 'CLI_INPUT_INVALID', message }, text)
  }
  await rejects(rows(TABLE, { keyColumn: 'regoin' }), {
    code: 'CLI_USAGE',
    hint: 'did you mean region?',
  })
  await rejects(rows(TABLE, { csvSeparator: 'ab' }), { code: 'CLI_USAGE' })
})

test('with --json-body, a first line that is not the header is refused', async () => {
  const title = /^line 1: this looks like a title: it has one column, but line \d begins a table$/
  const wrong: [text: string, message: RegExp, csvSeparator?: string][] = [
    ['Orders March\nid;region\n1;east\n2;west\n', title],
    ['Orders March\n\n\n\nid\tregion\n1\teast\n', title],
    ['Orders\nMarch\nid,region\n1,east\n', title],
    ['Orders;\nMarch;\nid;region\n1;east\n', /^line 1: this looks like a title.* line 3 /],
    ['# exported today\nid|region\n1|east\n', title],
    ['sep=;\nOrders\nid;region\n1;east\n', /^line 2: this looks like a title.* line 3 /],
    ['id|region\n1|east\n', /^line 1: the columns seem to be separated by "\|"$/],
    ['id;region\n1;east\n', /separated by ";"$/, ','],
    ['sep=,\nid;region\n1;east\n', /^line 2: .* separated by ";"$/],
    ['1;east\n2;west\n', /^line 1: the first line looks like data/],
    ['2026-03-01,east\n2026-03-02,west\n', /looks like data/],
    ['{"id":1}\n{"id":2}\n', /looks like data/],
  ]
  for (const [text, message, csvSeparator] of wrong) {
    const flags = { jsonBody: true, ...(csvSeparator && { csvSeparator }) }
    await rejects(rows(text, flags), { code: 'CLI_INPUT_INVALID', message }, text)
  }
  const columns = ['east', '12.50']
  deepEqual(new CsvMessages(columns, { jsonBody: true }).warnings(), [
    'the column name 12.50 looks like a value: is the header line missing?',
  ])
})

test('a table with one column is sent, also when its values contain separators', async () => {
  const count = async (text: string, flags = {}): Promise<number> =>
    (await rows(text, { jsonBody: true, ...flags })).length
  equal(await count('note\nfirst\n'), 1)
  equal(await count('note\nfirst; really\nsecond\nnote\n'), 3)
  equal(await count('note\n"a;b"\n"c;d"\n"e,f"\n'), 3)
  equal(await count('note\na;b\nc;d\n', { csvSeparator: ',' }), 2)
  equal(await count('body\na;b\nc;d\n', { jsonBody: false }), 2)
  equal(await count('"2026",region\n1,east\n'), 1)
})

test('a repeated header is skipped with one warning', async () => {
  const warnings: string[] = []
  const text = 'key,body\nk,a\n\ufeffkey,body\nk,b\n"key","body"\nk,c\n'
  const found = await rows(text, {}, (warning) => warnings.push(warning))
  deepEqual(
    found.map(([, body]) => body),
    ['a', 'b', 'c'],
  )
  deepEqual(warnings, ['line 3 repeats the header; such lines are not sent'])
})

test('ranges of lines are joined, and written as they are read', () => {
  const ranges = LineRanges.parse('--only-lines', '21-, 5,9-12,10-14,6')
  equal(ranges.toString(), '5-6,9-14,21-')
  deepEqual(
    [4, 5, 8, 14, 15, 20, 21, 1e9].filter((number) => ranges.includes(number)),
    [5, 14, 21, 1e9],
  )
  equal(ranges.remaining(11, [5]).toString(), '5,11-14,21-')
  equal(ranges.remaining(null, [5, 6, 9]).toString(), '5-6,9')
  deepEqual([ranges.endsBefore(99), LineRanges.parse('x', '1-3').endsBefore(4)], [false, true])
})

test('a null body causes a warning with its line, up to a limit', () => {
  const warnings: string[] = []
  const messages = new JsonMessages((text) => warnings.push(text))
  messages.message('line 1', '{"body":"null"}', SHARED)
  messages.message('line 2', '{"body":null,"bodyBase64":"aGk="}', SHARED)
  for (let line = 3; line < 30; line++)
    equal(String(messages.message(`line ${line}`, '{"body":null}', SHARED).body), 'null')
  equal(warnings[0], 'line 3: body is null, and is sent as the text "null"')
  deepEqual(warnings.slice(19), [
    'line 22: body is null, and is sent as the text "null"; further null bodies are not reported',
  ])
})
