import { InvalidArgument } from '../errors/errors.ts'
import { showGiven } from './read-options.ts'

/** Maximum UTF-8 bytes in an actor name. */
export const MAX_NAME_BYTES = 256

/** @throws InvalidArgument unless the name must be a string of 1 to {@link MAX_NAME_BYTES} bytes */
export function checkActorName(name: string): void {
  if (typeof name === 'string' && name !== '' && Buffer.byteLength(name) <= MAX_NAME_BYTES) return
  const shown = showGiven(name).slice(0, 64)
  throw new InvalidArgument(`an actor's name must be a string of 1 to ${MAX_NAME_BYTES} bytes, got ${shown}`)
}
