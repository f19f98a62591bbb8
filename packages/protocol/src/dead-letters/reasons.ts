const REASON_LENGTH_MAX = 512

/** Makes the reason for a dead letter fit a property, whose separators are control characters. */
export function truncateReason(reason: string): string {
  const text =
    reason.length > REASON_LENGTH_MAX ? `${reason.slice(0, REASON_LENGTH_MAX - 1)}…` : reason
  return text.toWellFormed().replaceAll(/\p{Cc}/gu, ' ')
}
