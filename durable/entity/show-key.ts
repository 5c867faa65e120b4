import { truncate, visible } from '../../node/actor/safe-text.ts'

/** The error of a timeout cuts a longer key. @limit Internal */
const MAX_SHOWN_KEY_LENGTH = 100

/** A key in an error's message. It may be a user's text. */
export function showKey(key: string): string {
  return `'${visible(truncate(key, MAX_SHOWN_KEY_LENGTH))}'`
}
