import { InvalidArgument } from '../errors/errors.ts'

/**
 * Decodes a text file or piped text: UTF-8 or UTF-16 of either byte order. A byte order mark is dropped, line ends are kept.
 *
 * @param source names the input in the error, such as a path or `the standard input`
 * @throws InvalidArgument for any other encoding: guessing a code page would silently change letters
 */
export function decodeText(bytes: Uint8Array, source: string): string {
  try {
    return new TextDecoder(encodingOf(bytes), { fatal: true }).decode(bytes)
  } catch (cause) {
    throw new InvalidArgument(`${source} is not valid UTF-8 or UTF-16 text: save it with the encoding UTF-8`, { cause })
  }
}

/** Decodes text of which only the ASCII matters, such as a mail with an invitation: invalid bytes become U+FFFD. */
export function decodeLoosely(bytes: Uint8Array): string {
  return new TextDecoder(encodingOf(bytes)).decode(bytes)
}

/** Detects the encoding from the first two bytes. */
export function encodingOf([first, second]: Uint8Array): string {
  if (first === 0xff && second === 0xfe) return 'utf-16le'
  if (first === 0xfe && second === 0xff) return 'utf-16be'
  // All our formats start with an ASCII character, which has one zero byte in UTF-16.
  if (second === 0) return 'utf-16le'
  return first === 0 ? 'utf-16be' : 'utf-8'
}
