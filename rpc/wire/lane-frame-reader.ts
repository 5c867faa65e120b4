import { CALL, CHUNK, isCount, RESULT } from './protocol.ts'

// Fast path for the most common lane frames: calls and results with primitive values. It needs no intermediate arrays
// or objects. Other frames go through the codec and the parsers in protocol.ts, with the same meaning.

/** First byte of a CALL with six fields, and of a traced CALL with eight. */
const PLAIN = 0x96
const TRACED = 0x98
const VALUE = [0xa5, ...Buffer.from('value')]

/** Stands for a value that only `decode` reads. */
const OTHER = Symbol('other')

let bytes: Uint8Array
let at = 0
let end = 0

/** Holds the last RESULT, CHUNK or CALL that a lane read. The next frame overwrites the fields. */
export class LaneFrameReader {
  id = 0
  value: unknown
  functionId = ''
  args: unknown[] = []
  timeoutMs = 0
  trace: string | undefined

  /** Returns false unless the frame is a RESULT with a simple primitive value. */
  readResult(source: Uint8Array, from: number, to: number): boolean {
    return this.#readPair(RESULT, source, from, to)
  }

  /** Returns false unless the frame is a CHUNK. `value` is then its size. */
  readChunk(source: Uint8Array, from: number, to: number): boolean {
    return this.#readPair(CHUNK, source, from, to) && isCount(this.value)
  }

  #readPair(type: number, source: Uint8Array, from: number, to: number): boolean {
    if (source[from] !== 0x93 || source[from + 1] !== type) return false
    bytes = source
    at = from + 2
    end = to
    const id = read()
    if (!isCount(id)) return false
    const value = read()
    if (value === OTHER || at !== end) return false
    this.id = id
    this.value = value
    return true
  }

  /** Returns false unless the frame is a CALL of kind `value` with simple primitive arguments. */
  readCall(source: Uint8Array, from: number, to: number): boolean {
    const head = source[from]
    if ((head !== PLAIN && head !== TRACED) || source[from + 1] !== CALL) return false
    bytes = source
    at = from + 2
    end = to
    const id = read()
    const functionId = read()
    if (!isCount(id) || typeof functionId !== 'string') return false
    const count = bytes[at++]! - 0x90
    if (!(count >= 0 && count < 16)) return false
    const args: unknown[] = []
    for (let i = 0; i < count; i++) {
      const arg = read()
      if (arg === OTHER) return false
      args.push(arg)
    }
    const timeoutMs = read()
    if (!isCount(timeoutMs) || at + VALUE.length > end) return false
    for (let i = 0; i < VALUE.length; i++) if (bytes[at + i] !== VALUE[i]) return false
    at += VALUE.length
    this.trace = undefined
    if (head === TRACED && !this.#readTrace()) return false
    if (at !== end) return false
    this.id = id
    this.functionId = functionId
    this.args = args
    this.timeoutMs = timeoutMs
    return true
  }

  /** The trace follows an empty list of streaming arguments. */
  #readTrace(): boolean {
    if (bytes[at++] !== 0x90) return false
    const trace = read()
    if (typeof trace !== 'string') return false
    this.trace = trace
    return true
  }
}

/** Reads one primitive. Returns {@link OTHER} for any other value and for truncated input. */
function read(): unknown {
  if (at >= end) return OTHER
  const token = bytes[at++]!
  if (token < 0x40) return token
  if (token >= 0xa0 && token < 0xc0) return readText(token - 0xa0)
  if (token >= 0xe0) return token - 0x100
  switch (token) {
    case 0xc0:
      return null
    case 0xc2:
      return false
    case 0xc3:
      return true
    case 0xcc:
      return readUint(1)
    case 0xcd:
      return readUint(2)
    case 0xce:
      return readUint(4)
    case 0xd9: {
      const length = readUint(1)
      return typeof length === 'number' ? readText(length) : OTHER
    }
    case 0xda: {
      const length = readUint(2)
      return typeof length === 'number' ? readText(length) : OTHER
    }
    case 0xcb:
      return readDouble()
    case 0xd4:
      if (at + 2 > end || bytes[at] !== 0 || bytes[at + 1] !== 0) return OTHER
      at += 2
      return undefined
    default:
      return OTHER
  }
}

function readUint(size: 1 | 2 | 4): number | typeof OTHER {
  if (at + size > end) return OTHER
  let value = 0
  for (let i = 0; i < size; i++) value = value * 0x100 + bytes[at++]!
  return value
}

const double = new DataView(new ArrayBuffer(8))

function readDouble(): number | typeof OTHER {
  if (at + 8 > end) return OTHER
  for (let i = 0; i < 8; i++) double.setUint8(i, bytes[at++]!)
  return double.getFloat64(0)
}

/** Reads an ASCII string. Other strings are left to `decode`. */
function readText(length: number): string | typeof OTHER {
  if (at + length > end) return OTHER
  const start = at
  at += length
  for (let i = start; i < at; i++) if (bytes[i]! > 0x7f) return OTHER
  return latin1.call(bytes, start, at)
}

/** This Buffer method works on any Uint8Array. The Buffer of greenroom/web lacks it. */
const { latin1Slice: latin1 = portableLatin1 } = Buffer.prototype as unknown as {
  readonly latin1Slice?: typeof portableLatin1
}

function portableLatin1(this: Uint8Array, start: number, end: number): string {
  return Buffer.from(this.subarray(start, end)).toString('latin1')
}
