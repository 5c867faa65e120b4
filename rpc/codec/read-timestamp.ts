const MAX_NANOSECONDS = 999_999_999

/**
 * Reads the content of a msgpack timestamp, cut to the millisecond at or before it.
 *
 * @throws RangeError if it is malformed, or beyond the range of a Date
 */
export function readTimestamp(view: DataView, at: number, size: number): Date {
  if (size === 4) return dateOf(view.getUint32(at), 0)
  if (size === 12) return dateOf(Number(view.getBigInt64(at + 4)), view.getUint32(at))
  if (size !== 8) throw new RangeError(`a timestamp has ${size} bytes: send 4, 8 or 12`)
  // 30 bits of nanoseconds, then 34 bits of seconds.
  const high = view.getUint32(at)
  return dateOf((high & 3) * 2 ** 32 + view.getUint32(at + 4), high >>> 2)
}

function dateOf(seconds: number, nanoseconds: number): Date {
  if (nanoseconds > MAX_NANOSECONDS)
    throw new RangeError(`a timestamp has ${nanoseconds} nanoseconds: send at most ${MAX_NANOSECONDS}`)
  // Cut before adding, because the sum would round a fraction up. `Date` also cuts towards 1970.
  const date = new Date(seconds * 1_000 + Math.floor(nanoseconds / 1_000_000))
  if (Number.isNaN(date.getTime()))
    throw new RangeError('a timestamp is over 100 million days from 1970, which no Date holds: send it as a number')
  return date
}
