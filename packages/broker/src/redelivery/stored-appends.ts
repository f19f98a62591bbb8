import type { Clock } from '@apogee/env'
import {
  type AckSink,
  APPEND_OK,
  type AppendRoom,
  type AppendStatus,
  isStored,
  type MessageStore,
} from '@apogee/store'
import { appendCopy } from './append-copy.ts'
import { awaitAppendOutcome } from './late-record.ts'

export interface AppendOutcome {
  /** APPEND_OK, or why the store did not take it. */
  readonly status: AppendStatus
  /** Whether the record is in the log and consumers will see it, even if a flush or a replica was not ready in time. */
  readonly isStored: boolean
  readonly queueOffset: number
  readonly physicalOffset: number
  readonly storeTimestamp: number
  readonly size: number
}

const REFUSED = { isStored: false, queueOffset: -1, physicalOffset: -1, storeTimestamp: 0, size: 0 }

/**
 * Makes a promise of the acknowledgement of one append, whose token does not matter. That is cheap enough for everything
 * but ordinary sends.
 */
export class StoredPromise implements AckSink {
  /** See `isStored` of the store. Never rejects, and never resolves if the append is refused. */
  readonly isStored: Promise<boolean>
  private readonly resolve: (isIn: boolean) => void

  constructor() {
    const { promise, resolve } = Promise.withResolvers<boolean>()
    this.isStored = promise
    this.resolve = resolve
  }

  stored(_token: number, outcome: number): void {
    this.resolve(isStored(outcome))
  }
}

/** Appends the store's draft. The caller fills it without an await in between, as all appends share it. Never rejects. */
export function appendDraft(
  store: Pick<MessageStore, 'draft' | 'append'>,
  room?: AppendRoom,
): Promise<AppendOutcome> {
  return outcomeOf(store, (ack) => store.append(ack, 0, room))
}

/** Like `appendDraft`, for a copy of a stored message; see `appendCopy`. */
export function appendDraftCopy(store: CopyStore): Promise<AppendOutcome> {
  return outcomeOf(store, (ack) => appendCopy(store, ack, 0))
}

/** Like `appendDraft`, for a record that replaces an old one; see MessageStore.appendAgain. */
export function appendDraftAgain(store: CopyStore): Promise<AppendOutcome> {
  return outcomeOf(store, (ack) => store.appendAgain(ack, 0))
}

type CopyStore = Pick<MessageStore, 'append' | 'appendAgain' | 'draft'>

async function outcomeOf(
  store: Pick<MessageStore, 'draft'>,
  append: (ack: AckSink) => AppendStatus,
): Promise<AppendOutcome> {
  const ack = new StoredPromise()
  const status = append(ack)
  if (status !== APPEND_OK) return { status, ...REFUSED }
  const { queueOffset, physicalOffset, storeTimestamp, size } = store.draft
  const isIn = await ack.isStored
  return { status, isStored: isIn, queueOffset, physicalOffset, storeTimestamp, size }
}

/**
 * Like `appendDraftCopy`, but when the record is not confirmed in time, waits until the log tells whether it has it, or
 * until `isOver()`. For records that somebody writes again when they are not stored: consumers would get both.
 */
export async function appendUntilKnown(
  deps: {
    clock: Clock
    store: CopyStore & Pick<MessageStore, 'readRecord' | 'watermarks'>
  },
  isOver: () => boolean,
): Promise<AppendOutcome> {
  const outcome = await appendDraftCopy(deps.store)
  if (outcome.isStored || outcome.status !== APPEND_OK) return outcome
  return { ...outcome, isStored: await awaitAppendOutcome(deps, outcome, isOver) }
}
