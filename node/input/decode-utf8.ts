import { InvalidArgument } from '../errors/errors.ts'

/**
 * Decodes a file that greenroom has written. An editor's byte order mark is dropped.
 *
 * @param source names the file in the error
 * @throws InvalidArgument unless it is UTF-8
 */
export function decodeUtf8(bytes: Uint8Array, source: string): string {
  try {
    return new TextDecoder('utf-8', { fatal: true }).decode(bytes)
  } catch (cause) {
    throw new InvalidArgument(`${source} is not valid UTF-8: save it with that encoding`, { cause })
  }
}
