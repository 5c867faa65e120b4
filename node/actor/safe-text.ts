/** Characters that a terminal may interpret, and those that change the direction of the text after them. */
const CONTROL = /[\p{Cc}\p{Zl}\p{Zp}\u200E\u200F\u202A-\u202E\u2066-\u2069]/gu

/** Makes text safe for one line of a terminal: each control character is shown as its code, such as `\x1b`. */
export function visible(text: string): string {
  return text.replaceAll(CONTROL, (letter) => `\\x${letter.codePointAt(0)!.toString(16).padStart(2, '0')}`)
}

/** Escapes the text of a log entry. Further lines are indented, so that none passes for an entry of its own. */
export function escapeLogText(text: string): string {
  return text.split('\n').map(visible).join('\n    ')
}

/** Cuts text to a number of characters, the last of which is then an ellipsis. */
export function truncate(text: string, maxLength: number): string {
  return text.length > maxLength ? `${text.slice(0, maxLength - 1)}…` : text
}
