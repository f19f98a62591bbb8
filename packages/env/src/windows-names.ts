// The file names that Windows refuses, and how to spell them there. As in WSL and Cygwin, an offending character moves
// to the private use area, at U+F000 plus its code. The length stays the same, so the limit of 255 still holds.

const PRIVATE_USE = 0xf000
const CHARACTER = String.raw`[<>:"\\|?*]|[^ -\uffff]`
/** Windows drops these. */
const LAST_CHARACTER = '[. ]$'
/** The first letter of a device's name. An extension makes no difference. */
const DEVICE = String.raw`^(?=(?:con|prn|aux|nul|(?:com|lpt)[\d¹²³]|con(?:in|out)\$) *(?:\.|$)).`
const REFUSED = new RegExp([CHARACTER, LAST_CHARACTER, DEVICE].join('|'), 'gi')

/** Returns a name that Windows accepts; usually `name` itself. */
export function windowsName(name: string): string {
  return name.replace(REFUSED, (one) => String.fromCharCode(PRIVATE_USE + one.charCodeAt(0)))
}

/** Reverses `windowsName`. */
export function fromWindowsName(spelled: string): string {
  return spelled.replace(/[\uf000-\uf07f]/g, (one) =>
    String.fromCharCode(one.charCodeAt(0) - PRIVATE_USE),
  )
}
