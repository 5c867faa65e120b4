import { decodeLoosely, decodeText, PieceDecoder } from '../../../node/input/decode-text.ts'
import { findInvitation, invitationLine, isInvitation } from '../../../node/input/find-invitation.ts'
import { unquote } from '../../../node/input/unquote.ts'
import { CommandError, EXIT } from '../command-error.ts'
import { currentIo } from '../io.ts'
import { parseJson } from './parse-json.ts'

/** What a command reads from standard input. @limit Tests and the command */
export const MAX_INPUT_BYTES = 64 * 1024 * 1024
/** Maximum bytes read in search of one line, such as an invitation. */
export const MAX_INPUT_LINE_BYTES = 64 * 1024
/** Milliseconds without input, after a whole line, until a wrapped invitation counts as cut off. */
const NEXT_LINE_MS = 1_000

const SOURCE = 'the standard input'

/**
 * All of the standard input.
 *
 * @throws CommandError `INPUT_TOO_LARGE`
 * @throws InvalidArgument unless it is UTF-8, or UTF-16 with a byte order mark
 */
export async function readInput(): Promise<string> {
  return decodeText(Buffer.concat(await Array.fromAsync(chunks(MAX_INPUT_BYTES))), SOURCE)
}

/**
 * The invitation on the standard input, unwrapped; without one, the first line that is not empty. The input need not end.
 *
 * @throws CommandError `INPUT_TOO_LARGE`
 * @throws InvalidArgument if it has no invitation, and is in an encoding that {@link readInput} refuses
 */
export async function readInputLine(): Promise<string> {
  const { stdin, stderr } = currentIo()
  if (stdin.isTTY) stderr.write('paste the invitation and press Enter: ')
  const pieces: Buffer[] = []
  const idle = new Error('no further line came')
  let timer: NodeJS.Timeout | undefined
  try {
    for await (const piece of chunks(MAX_INPUT_LINE_BYTES)) {
      clearTimeout(timer)
      pieces.push(piece)
      const text = decodeLoosely(Buffer.concat(pieces))
      const body = findInvitation(text)
      if (body !== undefined) return invitationLine(body)
      if (text.trimStart().includes('\n')) timer = setTimeout(() => stdin.destroy(idle), NEXT_LINE_MS)
    }
  } catch (error) {
    if (error !== idle) throw error
  } finally {
    clearTimeout(timer)
  }
  const lines = decodeText(Buffer.concat(pieces), SOURCE).trim().split('\n')
  return unquote(lines.find(isInvitation) ?? lines[0]!)
}

/** Leaving the loop closes the input, so that its writer does not keep the command running. */
async function* chunks(most: number): AsyncGenerator<Buffer> {
  let bytes = 0
  for await (const piece of currentIo().stdin as AsyncIterable<Buffer>) {
    bytes += piece.byteLength
    if (bytes > most) throw new CommandError('INPUT_TOO_LARGE', EXIT.usage, `${SOURCE} is larger than ${most} bytes`)
    yield piece
  }
}

const LINE_FEED = 0x0a
const UTF_16_MARK_BYTES = 2

/**
 * Yields the lines of a text as they arrive, without their line ends (LF or CRLF).
 *
 * @throws CommandError `INPUT_TOO_LARGE` at a line of more than `maxLength` characters
 * @throws InvalidArgument at a line in an encoding that {@link readInput} refuses
 */
export async function* readLines(input: AsyncIterable<Buffer>, maxLength: number): AsyncGenerator<string> {
  let decoder: PieceDecoder | undefined
  let rest = ''
  let number = 1
  for await (const chunk of withWholeMark(input)) {
    decoder ??= new PieceDecoder(chunk)
    // Decode line by line, so that all lines before a bad one are yielded.
    for (let start = 0; start < chunk.length;) {
      const end = chunk.indexOf(LINE_FEED, start) + 1 || chunk.length
      const lines = (rest + decoder.decode(chunk.subarray(start, end), `line ${number}`, true)).split(/\r?\n/)
      rest = lines.pop()!
      for (const line of lines) yield line
      number += lines.length
      start = end
    }
    if (rest.length > maxLength)
      throw new CommandError('INPUT_TOO_LARGE', EXIT.usage, `line ${number} is longer than ${maxLength} characters`)
  }
  rest += decoder?.decode(Buffer.alloc(0), `line ${number}`) ?? ''
  if (rest !== '') yield rest
}

/** Joins the first chunks until a byte order mark fits into them. */
async function* withWholeMark(input: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let start = Buffer.alloc(0)
  for await (const chunk of input) {
    if (start.length >= UTF_16_MARK_BYTES) yield chunk
    else {
      start = Buffer.concat([start, chunk])
      if (start.length >= UTF_16_MARK_BYTES) yield start
    }
  }
  if (start.length < UTF_16_MARK_BYTES) yield start
}

/** The texts of a call's arguments; `-` takes one from the standard input. */
export async function readTexts(texts: readonly string[]): Promise<string[]> {
  if (texts.filter((text) => text === '-').length > 1)
    throw new CommandError('BAD_JSON', EXIT.usage, "only one argument can be read from standard input: give '-' once")
  return await Promise.all(texts.map(async (text) => (text === '-' ? await readInput() : text)))
}

/**
 * Parses a call argument from JSON.
 *
 * @throws CommandError `BAD_JSON` with the position of the mistake
 */
export function readValue(text: string, what: string): unknown {
  try {
    // `"$(cat file)"` keeps the file's byte order mark.
    return parseJson(text.replace(/^\uFEFF/, ''))
  } catch (error) {
    throw new CommandError('BAD_JSON', EXIT.usage, `${what} is not valid JSON: ${(error as Error).message}`)
  }
}
