// A deployed process keeps the values of its deployment's variables out of its log, its events and its errors' texts.

let hide: ((text: string) => string) | undefined

/** Sets the filter for the rest of this process's life. */
export function hideValuesWith(filter: (text: string) => string): void {
  hide = filter
}

/** The text as others may see it. Outside a deployment, that is the text itself. */
export function withoutHiddenValues(text: string): string {
  return hide === undefined ? text : hide(text)
}

/** Whether this process hides anything. */
export function hidesValues(): boolean {
  return hide !== undefined
}
