import { truncate, visible } from './safe-text.ts'

/** A tree, and the error of a timeout, cut a longer key. @limit Internal */
const MAX_SHOWN_KEY_LENGTH = 100

/** Cuts an entity's key for display. The cut may split a surrogate pair. */
export function cutKey(key: string): string {
  return truncate(key, MAX_SHOWN_KEY_LENGTH).toWellFormed()
}

/** An entity's key in a message or a tree. It may be a user's text. */
export function showKey(key: string): string {
  return `'${visible(cutKey(key))}'`
}

/** A call's function, with its key if it has one: `room#post of 'lobby'`. */
export function showCalled({ functionId, key }: { functionId: string; key?: string | undefined }): string {
  return key === undefined ? functionId : `${functionId} of ${showKey(key)}`
}
