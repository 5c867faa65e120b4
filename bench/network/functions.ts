import { expose } from '../../index.ts'
import { PIECE_BYTES } from '../subject.ts'
import { usage } from './end.ts'
import { reply } from './workloads.ts'

export async function* pieces(): AsyncGenerator<Uint8Array> {
  const piece = new Uint8Array(PIECE_BYTES)
  for (;;) yield piece
}

export const functions = expose(import.meta, { pieces, reply, usage }, 'network')
