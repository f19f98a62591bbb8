import { RequestsInFlight } from '../connection/requests-in-flight.ts'

/**
 * `own` is our numbering, in which 0 follows 2^31 − 1. The others imitate Java and Go, whose IDs overflow to −2^31, and
 * later pass from −1 to 0.
 */
export type RequestIdWrap = 'own' | 'overflow' | 'zero'

/** Successive connections send this many requests before they wrap, so that the wrap hits different requests. */
const DISTANCES = [1, 2, 3, 5, 8, 21, 55]

/** Until it is disposed, the request IDs of every new connection in this process start just before they wrap. */
export function ageRequestIds(wrap: RequestIdWrap, onWrap: () => void): Disposable {
  const { prototype } = RequestsInFlight
  const original = Reflect.get(prototype, 'takeOpaque')
  const last = wrap === 'zero' ? -1 : 2 ** 31 - 1
  const aged = new WeakSet<RequestsInFlight>()
  let connections = 0
  prototype.takeOpaque = function (this: RequestsInFlight): number {
    if (!aged.has(this)) {
      aged.add(this)
      this['nextOpaque'] = last + 1 - DISTANCES[connections++ % DISTANCES.length]!
    }
    const opaque = original.call(this)
    if (wrap !== 'own') this['nextOpaque'] = (opaque + 1) | 0
    if (opaque === last) onWrap()
    return opaque
  }
  return {
    [Symbol.dispose]() {
      prototype.takeOpaque = original
    },
  }
}
