import { InvalidArgument } from '../../node/errors/errors.ts'
import { showGiven } from '../../node/input/read-options.ts'

/** A topic's name. @limit Topics */
const MAX_TOPIC_NAME_BYTES = 256

export function isTopicName(name: unknown): name is string {
  return (
    typeof name === 'string' && name !== '' && name.isWellFormed() && Buffer.byteLength(name) <= MAX_TOPIC_NAME_BYTES
  )
}

/** Returns the name in Unicode's composed form, so that both spellings of `é` name one topic. @throws InvalidArgument */
export function readTopicName(given: unknown): string {
  const name = typeof given === 'string' ? given.normalize() : given
  if (isTopicName(name)) return name
  throw new InvalidArgument(
    `a topic's name must be a string of 1 to ${MAX_TOPIC_NAME_BYTES} bytes, got ${showGiven(given)}`,
  )
}
