import { expose } from '../../index.ts'
import { PIECE_BYTES } from '../subject.ts'
import { usage } from './end.ts'
import { reply } from './workloads.ts'

export async function* pieces(): AsyncGenerator<Uint8Array> {
  const piece = new Uint8Array(PIECE_BYTES)
  for (;;) yield piece
}

export async function* three(text: string): AsyncGenerator<string> {
  for (let i = 0; i < 3; i++) yield text
}

/** Blocks its thread without using a core, and returns for how long. */
export function block(ms: number): number {
  const start = performance.now()
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms)
  return performance.now() - start
}

export const functions = expose(import.meta, { block, pieces, reply, three, usage }, 'network')
