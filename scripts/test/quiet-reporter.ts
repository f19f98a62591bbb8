// Node's `spec` reporter without the tests that pass. Failures and totals keep their format, which CI reads.
import { Readable } from 'node:stream'
import { spec, type TestEvent } from 'node:test/reporters'

/** The output of a process is the only explanation if it crashes. */
const SHOWN: ReadonlySet<string> = new Set([
  'test:fail',
  'test:stdout',
  'test:stderr',
  'test:interrupted',
  'test:coverage',
  'test:summary',
])

function isShown(event: TestEvent): boolean {
  // The totals, and errors outside any test, have no file.
  if (event.type === 'test:diagnostic') return event.data.file === undefined
  return SHOWN.has(event.type)
}

export default async function* quietReporter(
  events: AsyncIterable<TestEvent>,
): AsyncGenerator<unknown> {
  yield* Readable.from(events).filter(isShown).compose(new spec())
}
