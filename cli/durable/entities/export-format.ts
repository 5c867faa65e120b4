// The lines of an export. docs/internals/store-format.md describes them.
import { CommandError, EXIT } from '../../kit/command-error.ts'
import { parseJson } from '../../kit/input/parse-json.ts'
import * as shape from '../../../node/input/shapes.ts'
import { decode, encode } from '../../../rpc/codec/codec.ts'
import { transferable } from '../../../rpc/codec/transferable.ts'
import {
  type DumpEntry,
  MAX_STATE_BYTES,
  OWN_PREFIX,
  pathOf,
  splitPath,
  STORE_PAGE,
  STORE_PAGE_BYTES,
} from '../../../durable/store/format.ts'
import { newRevision } from '../../../durable/store/holds.ts'

const HEADER = { format: 'greenroom-entities', version: 1 } as const

/** Characters in one line of an import. @limit Entities */
export const MAX_EXPORT_LINE = 16 * 1024 * 1024

export const KIND = /^[\w.-]{1,64}$/

export interface Counts {
  entities: number
  timers: number
  receipts: number
}

const COUNTED = { entity: 'entities', timer: 'timers', receipt: 'receipts' } as const

/** Yields the text of an export, a page at a time, and counts its entries. */
export async function* writeExport(pages: AsyncIterable<DumpEntry[]>, counts: Counts): AsyncGenerator<string> {
  yield JSON.stringify(HEADER)
  for await (const entries of pages) {
    const page = entries.filter(({ path }) => !path.startsWith(OWN_PREFIX))
    for (const { type } of page) counts[COUNTED[type]]++
    if (page.length > 0) yield page.map((entry) => safeJson(lineOf(entry))).join('\n')
  }
  yield trailerOf(counts)
}

/** JSON in which invisible characters, and those that a terminal may interpret, are escapes. */
export function safeJson(value: unknown, indent?: number): string {
  return JSON.stringify(value, null, indent).replaceAll(/[\x7F-\x9F\p{Cf}\p{Zl}\p{Zp}]/gu, (character) =>
    character.replaceAll(/[^]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`),
  )
}

function trailerOf({ entities, timers, receipts }: Counts): string {
  return JSON.stringify({ type: 'end', entities, timers, receipts })
}

function lineOf(entry: DumpEntry): object {
  const start = { type: entry.type, ...splitPath(entry.path) }
  if (entry.type === 'entity') return { ...start, version: entry.version, ...valueField('state', entry.state) }
  if (entry.type === 'receipt')
    return { ...start, id: entry.id, expires: entry.expires, resultBytes: toBase64(entry.result) }
  const { name, id, due, attempts, error, body } = entry
  return { ...start, name, id, due, attempts, error, ...valueField('call', body) }
}

/** The value as JSON if an import would make the same bytes of it, and otherwise the bytes. */
export function valueField(name: string, bytes: Uint8Array): Record<string, unknown> {
  try {
    const value = decode(bytes)
    // JSON would expand shared references, perhaps beyond all bounds.
    const json = transferable(value, name) === value ? JSON.stringify(value) : ''
    // The line must still fit after `safeJson`, which may turn one character into six.
    if (json.length < MAX_EXPORT_LINE / 8 && Buffer.compare(encodeValue(parseJson(json), name), bytes) === 0)
      return { [name]: value }
  } catch {
    // JSON has no such value.
  }
  return { [`${name}Bytes`]: toBase64(bytes) }
}

function encodeValue(value: unknown, name: string): Uint8Array {
  return encode(transferable(value, name))
}

function toBase64(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString('base64')
}

const storable = (maxBytes: number): shape.Shape<string> =>
  shape.matching(
    `text of up to ${maxBytes} bytes without NUL`,
    (text) =>
      typeof text === 'string' && text.isWellFormed() && !text.includes('\0') && Buffer.byteLength(text) <= maxBytes,
  )
const id = storable(1_024)
const int32 = shape.integer(0, 2 ** 31 - 1)
const base64 = shape.map(
  shape.matching<string>(
    'base64',
    (text) => typeof text === 'string' && toBase64(Buffer.from(text, 'base64')) === text,
  ),
  (text): Uint8Array => Buffer.from(text, 'base64'),
)
const place = {
  kind: shape.pattern('1 to 64 letters, digits, _ . or -', KIND),
  key: shape.matching('a string in double quotes', (key) => typeof key === 'string'),
}
const LINE = shape.variant('type', [
  shape.object({
    type: shape.oneOf('entity'),
    ...place,
    version: int32,
    state: shape.unchecked(),
    stateBytes: shape.optional(base64),
  }),
  shape.object({
    type: shape.oneOf('timer'),
    ...place,
    name: shape.pipe(
      id,
      shape.check((name) => /^(timer|send):/.test(name), "does not begin with 'timer:' or 'send:'"),
    ),
    id,
    due: shape.count,
    attempts: int32,
    error: storable(MAX_STATE_BYTES),
    call: shape.unchecked(),
    callBytes: shape.optional(base64),
  }),
  shape.object({ type: shape.oneOf('receipt'), ...place, id, expires: shape.count, resultBytes: base64 }),
  shape.object({ type: shape.oneOf('end'), entities: shape.count, timers: shape.count, receipts: shape.count }),
])
const CALL = shape.tuple(
  { name: shape.string, args: shape.list(shape.unchecked()), version: shape.optional(shape.count) },
  2,
  3,
)

/**
 * Checks the lines of an export, yields their entries in pages, and counts them.
 *
 * @throws CommandError `BAD_EXPORT` at the first mistake, or at the end of a file that was cut off
 */
export async function* readExport(lines: AsyncIterable<string>, counts: Counts): AsyncGenerator<DumpEntry[]> {
  let stage = 'header' as 'header' | 'entries' | 'ended'
  let page: DumpEntry[] = []
  let [number, size] = [0, 0]
  const take = (text: string): void => {
    if (stage === 'ended') throw new Error('it follows the line of type "end": import one export at a time')
    if (stage === 'header') {
      checkHeader(text)
      stage = 'entries'
      return
    }
    const line = shape.read(LINE, parseLine(text), (why) => new Error(`${why}: correct the line`))
    if (line.type !== 'end') {
      page.push(entryOf(line))
      counts[COUNTED[line.type]]++
    } else if (trailerOf(line) === trailerOf(counts)) stage = 'ended'
    else throw new Error(`its counts differ from the file's. If you added or removed lines, write ${trailerOf(counts)}`)
  }
  for await (const text of lines) {
    number++
    try {
      if (text.trim() !== '') take(text)
    } catch (error) {
      throw badExport(`line ${number}: ${(error as Error).message}`, number)
    }
    size += text.length
    if (page.length < STORE_PAGE && size < STORE_PAGE_BYTES) continue
    yield page
    page = []
    size = 0
  }
  if (stage === 'header') throw badExport("it is empty: give a file that 'greenroom entities export' wrote", number)
  if (stage === 'entries')
    throw badExport(
      `it was cut off after line ${number}, before the line of type "end": copy or export it again`,
      number,
    )
  yield page
}

function badExport(why: string, line: number): CommandError {
  return new CommandError('BAD_EXPORT', EXIT.usage, why, { line })
}

function checkHeader(text: string): void {
  const header = shape.tryReadJson(
    shape.object({ format: shape.oneOf(HEADER.format), version: shape.integer(1) }),
    text,
  )
  if (header === undefined)
    throw new Error(`an export begins with the line ${JSON.stringify(HEADER)}, and has one JSON object on each line`)
  if (header.version > HEADER.version)
    throw new Error(
      `the export has version ${header.version}, and this build reads ${HEADER.version}: upgrade greenroom`,
    )
}

function parseLine(text: string): unknown {
  try {
    return parseJson(text)
  } catch (cause) {
    const mistake = (cause as Error).message.replace('at line 1, ', 'at ')
    throw new Error(`${mistake}\ncorrect the line, or copy the file again if it was cut off`, { cause })
  }
}

function entryOf(line: Exclude<shape.Infer<typeof LINE>, { type: 'end' }>): DumpEntry {
  const path = pathOf(line.kind, line.key)
  if (line.type === 'receipt')
    return { type: 'receipt', path, id: line.id, expires: line.expires, result: line.resultBytes }
  if (line.type === 'entity') {
    const state = bytesOf('state', line.state, line.stateBytes)
    // A new revision keeps replicas from mistaking a cached state for the imported one.
    return { type: 'entity', path, rev: newRevision(), version: line.version, state }
  }
  const body = bytesOf('call', line.call, line.callBytes)
  if (!shape.fits(CALL, decode(body))) throw new Error('call must be a name and arguments, as in ["deposit",[5]]')
  const { name, due, attempts, error } = line
  return { type: 'timer', path, name, id: line.id, due, attempts, error, body }
}

function bytesOf(name: string, value: unknown, given: Uint8Array | undefined): Uint8Array {
  if ((value === undefined) === (given === undefined)) throw new Error(`give either ${name} or ${name}Bytes`)
  const bytes = given ?? encodeValue(value, name)
  if (bytes.length > MAX_STATE_BYTES)
    throw new Error(`${name} takes ${bytes.length} bytes, and at most ${MAX_STATE_BYTES} are allowed: make it smaller`)
  try {
    if (given !== undefined) decode(given)
  } catch (cause) {
    throw new Error(`${name}Bytes is no encoded value: copy it again, or replace it with ${name} in JSON`, { cause })
  }
  return bytes
}
