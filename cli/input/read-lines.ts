import { InvalidArgument } from '../../node/errors/errors.ts'
import { encodingOf } from '../../node/input/decode-text.ts'
import { CommandError } from '../command-error.ts'
import { EXIT } from '../exit-code.ts'

const LINE_FEED = 0x0a

/**
 * Yields the lines of UTF-8 or UTF-16 text as they arrive, without their line ends (LF or CRLF).
 *
 * @throws CommandError `INPUT_TOO_LARGE` at a line of more than `maxLength` characters
 * @throws InvalidArgument at a line in another encoding
 */
export async function* readLines(input: AsyncIterable<Buffer>, maxLength: number): AsyncGenerator<string> {
  let decoder: InstanceType<typeof TextDecoder> | undefined
  let rest = ''
  let number = 1
  const decode = (bytes: Buffer, stream: boolean): string => {
    try {
      return (decoder ??= new TextDecoder(encodingOf(bytes), { fatal: true })).decode(bytes, { stream })
    } catch (cause) {
      throw new InvalidArgument(`line ${number} is not valid UTF-8 or UTF-16 text: convert it to UTF-8`, { cause })
    }
  }
  for await (const chunk of input) {
    // Decode line by line, so that all lines before a bad one are yielded.
    for (let start = 0; start < chunk.length;) {
      const end = chunk.indexOf(LINE_FEED, start) + 1 || chunk.length
      const lines = (rest + decode(chunk.subarray(start, end), true)).split(/\r?\n/)
      rest = lines.pop()!
      for (const line of lines) yield line
      number += lines.length
      start = end
    }
    if (rest.length > maxLength)
      throw new CommandError('INPUT_TOO_LARGE', EXIT.usage, `line ${number} is longer than ${maxLength} characters`)
  }
  rest += decode(Buffer.alloc(0), false)
  if (rest !== '') yield rest
}
