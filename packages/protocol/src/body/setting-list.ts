// Settings in one line of text, for a header field or a runtime statistic. The format is that of a URL query.

export function encodeSettingList(settings: ReadonlyMap<string, string>): string {
  return new URLSearchParams([...settings]).toString()
}

/** Accepts any text. */
export function decodeSettingList(text: string): Map<string, string> {
  return new Map(new URLSearchParams(text))
}
