import { NetFailure } from '../failures.ts'
import type { Clock, LookupDone } from '../ports.ts'

/** Stands for all hosts in the tables of SimDns. */
const ALL = ''

/** The DNS of a simulated network. `from` is the address of the host that asks; without it, a setting holds for all. */
export class SimDns {
  private readonly names = new Map<string, readonly string[]>([['localhost', ['127.0.0.1']]])
  private readonly delaysMs = new Map<string, number>()
  private readonly failing = new Set<string>()
  /** Queries that were ever asked. */
  queries = 0

  setName(name: string, addresses: readonly string[]): void {
    this.names.set(name, [...addresses])
  }

  delay(delayMs: number, from: string = ALL): void {
    if (from === ALL) this.delaysMs.clear()
    this.delaysMs.set(from, delayMs)
  }

  fail(isFailing: boolean, from: string = ALL): void {
    if (from === ALL) this.failing.clear()
    if (isFailing) this.failing.add(from)
    else this.failing.delete(from)
  }

  /** Answers on the clock of the host that asks, with the addresses that the name had when it was asked. */
  query(name: string, from: string, clock: Clock, done: LookupDone): void {
    this.queries++
    const addresses = this.names.get(name) ?? []
    if (name === 'localhost') return clock.soon(() => done(null, addresses))
    const isFailing = this.failing.has(from) || this.failing.has(ALL)
    clock.after(this.delaysMs.get(from) ?? this.delaysMs.get(ALL) ?? 0, () => {
      if (isFailing) done(new NetFailure('EAI_AGAIN', name), [])
      else done(addresses.length === 0 ? new NetFailure('ENOTFOUND', name) : null, addresses)
    })
  }
}
