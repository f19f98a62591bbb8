/** A violation of an invariant that a simulator checks. */
export class Breach extends Error {
  override readonly name = 'Breach'
}

/** Throws a Breach unless `holds`. The details are formatted only then, because a run makes thousands of checks. */
export function demand(holds: boolean, message: string, ...details: unknown[]): asserts holds {
  if (holds) return
  throw new Breach([message, ...details.map((detail) => JSON.stringify(detail))].join(' '))
}
