/** Straight quotes, backticks, and the typographic quotes that mail and chat programs substitute. */
const QUOTED = /^(?:"([^"]*)"|'([^']*)'|`([^`]*)`|[“„]([^“”]*)[”“]|‘([^‘’]*)’)$/

/** Removes white space and one pair of quotes around a value, as env files, `cmd.exe` and pasting leave them. */
export function unquote(text: string): string {
  return text.trim().replace(QUOTED, '$1$2$3$4$5').trim()
}

/** Splits a list at commas and line ends. The list and each entry may be quoted; empty entries are dropped. */
export function splitList(text: string): string[] {
  return unquote(text)
    .split(/[,\n]/)
    .map(unquote)
    .filter((entry) => entry !== '')
}
