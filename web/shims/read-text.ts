// A page's Buffer decodes in JavaScript anyway, so the shortcuts past Node's native call gain little.
import { COST } from '../../rpc/codec/heap-budget.ts'

/** Assumes two bytes for each character, which is the safe estimate. */
export function textCost(_bytes: Buffer, _start: number, size: number): number {
  return COST.text + 2 * size
}

export function readText(bytes: Buffer, start: number, size: number): string {
  return bytes.toString('utf8', start, start + size)
}
