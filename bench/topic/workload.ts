export const MESH = 'topics'
export const SUBSCRIBERS = 4

export interface Price {
  readonly symbol: string
  readonly cents: number
  readonly at: number
  /** Messages that follow in this burst. Subscribers answer the last one. */
  readonly left: number
}

export function price(left: number): Price {
  return { symbol: 'TEA', cents: 250 + (left % 100), at: 1_700_000_000_000 + left, left }
}

/** Milliseconds on a clock that all processes of a machine share. */
export function sharedNow(): number {
  return Number(process.hrtime.bigint()) / 1e6
}

/** 1 KiB that starts with the number of messages that follow. */
export function kilobyte(left: number): Buffer {
  const bytes = Buffer.allocUnsafe(1_024).fill(7)
  bytes.writeUIntBE(left, 0, 3)
  return bytes
}

export function leftAfter(bytes: Uint8Array): number {
  return (bytes[0]! << 16) | (bytes[1]! << 8) | bytes[2]!
}
