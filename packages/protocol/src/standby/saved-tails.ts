import { type BodyCodec, list, long, record, text } from '../body/codec.ts'

/** A range of the commit log that a broker has moved to diverged/. All numbers are offsets in its former log. */
export interface SavedTail {
  file: string
  from: number
  end: number
  /** The records below this offset have been resent or dismissed. */
  resolvedTo: number
}

export const SavedTailList: BodyCodec<{ tails: SavedTail[] }> = record<{ tails: SavedTail[] }>({
  tails: list(record<SavedTail>({ file: text(), from: long(), end: long(), resolvedTo: long() })),
})

/**
 * Without `file`, SAVED_TAILS returns a SavedTailList. With `resolvedTo`, it stores that progress for the file. Otherwise
 * it returns a page of intact records, starting at `offset`.
 */
export const SavedTailsRequestHeader = {
  file: 'string?',
  offset: 'long?',
  resolvedTo: 'long?',
} as const

export const SavedTailsResponseHeader = { nextOffset: 'long', damagedBytes: 'long' } as const

/** The entry of GET_BROKER_RUNTIME_INFO with the number of saved ranges that are not resolved to their end. */
export const OPEN_TAILS_KEY = 'openSavedTails'
