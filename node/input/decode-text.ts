// Text that users have saved or piped. Windows PowerShell writes UTF-16 or UTF-8, each with a byte order mark.
// No built-in call switches encodings at a mark. The package takes time to load, so a start imports this file lazily.
import { getBOMEncoding, legacyHookDecode } from '@exodus/bytes/encoding-lite.js'
import { InvalidArgument } from '../errors/errors.ts'

const CURE = 'save it with the encoding UTF-8'

/**
 * Decodes UTF-8, or the encoding that a byte order mark names. The mark is dropped, and line ends are kept.
 *
 * @param source names the input in the error, such as a path or `the standard input`
 * @throws InvalidArgument for any other encoding: a guess would silently change letters
 */
export function decodeText(bytes: Uint8Array, source: string): string {
  return new PieceDecoder(bytes).decode(bytes, source)
}

/** Decodes text of which only the ASCII matters, such as a mail with an invitation: invalid bytes become U+FFFD. */
export function decodeLoosely(bytes: Uint8Array): string {
  return legacyHookDecode(bytes)
}

/** Does what {@link decodeText} does, for a text that arrives in pieces. */
export class PieceDecoder {
  readonly #decoder: InstanceType<typeof TextDecoder>

  /** @param start at least the text's first two bytes, if it has them */
  constructor(start: Uint8Array) {
    this.#decoder = new TextDecoder(getBOMEncoding(start) ?? 'utf-8', { fatal: true })
  }

  /** @param stream whether more pieces follow */
  decode(bytes: Uint8Array, source: string, stream = false): string {
    let text: string
    try {
      text = this.#decoder.decode(bytes, { stream })
    } catch (cause) {
      throw new InvalidArgument(`${source} is not valid UTF-8, or UTF-16 with a byte order mark: ${CURE}`, { cause })
    }
    // English text in UTF-16 is also valid UTF-8.
    if (text.includes('\0'))
      throw new InvalidArgument(`${source} has zero bytes, like UTF-16 without a byte order mark: ${CURE}`)
    return text
  }
}
