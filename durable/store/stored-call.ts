// The body of a timer or send. Its third item, the version, is left out if it is 0.
import { pack, unpack } from './format.ts'

export interface StoredCall {
  /** The function's name. */
  readonly name: string
  readonly args: readonly unknown[]
  /** The number of migrations that its kind had when it was stored. Work that was stored without one has 0. */
  readonly version: number
}

export function packCall({ name, args, version }: StoredCall): string {
  return pack(version === 0 ? [name, args] : [name, args, version], 'args')
}

export function unpackCall(packed: string): StoredCall {
  const [name, args, version = 0] = unpack(packed) as [string, unknown[], number?]
  return { name, args, version }
}

/** Undefined if the body is damaged. */
export function tryUnpackCall(packed: string): StoredCall | undefined {
  try {
    const call = unpackCall(packed)
    return typeof call.name === 'string' ? call : undefined
  } catch {
    // Damaged work must still be listed and reported, so that it can be dropped.
    return undefined
  }
}
