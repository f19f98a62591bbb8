// Finds stalls of simulated servers by counting work instead of timing it, so that the result is the same on any machine.
import { ok } from 'node:assert/strict'
import { SimClock } from '../sim/clock.ts'
import { drainPromises } from '../sim/drain-promises.ts'
import type { SimHost } from '../sim/world.ts'
import { countBuiltins, type StepCounter } from './counted-builtins.ts'

/** A turn is one event of a process, with the promise callbacks that follow it. */
export interface Turn {
  readonly host: string
  /** See counted-builtins.ts. */
  readonly steps: number
  /** Taken in the second half of the turn. Empty for a short turn. */
  readonly stack: string
}

/** The most work that a server may do in one turn, at any size of its tables. */
export const TURN_STEPS_MAX = 100_000

const FIRST_STACK_STEPS = 1024
const STACK_FRAMES = 24

class TurnCounter implements StepCounter {
  longest: Turn = { host: '', steps: 0, stack: '' }
  private host: SimHost | null = null
  private steps = 0
  private stack = ''
  private nextStackSteps = 0

  begin(host: SimHost): void {
    this.end()
    // Without this, the test's own code would count toward the last event before it.
    void drainPromises().then(() => this.end())
    this.host = host
    this.steps = 0
    this.stack = ''
    this.nextStackSteps = Math.max(FIRST_STACK_STEPS, this.longest.steps / 2)
  }

  end(): void {
    const { host, stack } = this
    this.host = null
    if (host === null || this.steps <= this.longest.steps) return
    this.longest = { host: host.address, steps: Math.ceil(this.steps), stack }
  }

  add(steps: number): void {
    if (this.host === null) return
    this.steps += steps
    if (this.steps < this.nextStackSteps) return
    this.nextStackSteps = this.steps * 2
    this.stack = this.uncounted(currentStack)
  }

  uncounted<T>(work: () => T): T {
    const { host } = this
    this.host = null
    try {
      return work()
    } finally {
      this.host = host
    }
  }
}

function currentStack(): string {
  const { stackTraceLimit } = Error
  Error.stackTraceLimit = STACK_FRAMES
  const { stack = '' } = new Error('stack')
  Error.stackTraceLimit = stackTraceLimit
  const frames = stack.split('\n').slice(1)
  return frames.filter((frame) => !/turn-work\.ts|counted-builtins\.ts/.test(frame)).join('\n')
}

/**
 * Returns the longest turn of these hosts while `action` lets simulated time pass. Only events count: a call that the
 * test makes directly does not. Built-in functions are replaced meanwhile, so calls must not overlap.
 */
export async function longestTurn(
  hosts: readonly SimHost[],
  action: () => Promise<unknown>,
): Promise<Turn> {
  const counter = new TurnCounter()
  const step = Reflect.get(SimClock.prototype, 'step')
  SimClock.prototype.step = function (this: SimClock): boolean {
    counter.end()
    return step.call(this)
  }
  for (const host of hosts) host.onTask = () => counter.begin(host)
  const restoreBuiltins = countBuiltins(counter)
  try {
    await action()
  } finally {
    counter.end()
    restoreBuiltins()
    for (const host of hosts) host.onTask = null
    SimClock.prototype.step = step
  }
  return counter.longest
}

/** Fails with the stack of the longest turn if it takes more than `stepsMax`. */
export async function assertShortTurns(
  hosts: readonly SimHost[],
  action: () => Promise<unknown>,
  stepsMax: number = TURN_STEPS_MAX,
): Promise<void> {
  const { host, steps, stack } = await longestTurn(hosts, action)
  ok(steps <= stepsMax, `a turn of ${host} took ${steps} steps, more than ${stepsMax}:\n${stack}`)
}
