import type { PendingCall } from './pending-call.ts'
import { Fifo } from '../../node/async/fifo.ts'

/** Calls and unopened streams that may queue for one peer, whatever their size. @limit Calls */
export const MAX_CALLS_WAITING = 65_536
/**
 * Further calls may queue until they take this much memory, which is about 1.3 million small ones. More throw, and the
 * error names `MAX_CALLS_WAITING`.
 * @limit Internal
 */
export const MAX_WAITING_BYTES = 1024 * 1024 * 1024
/** Bytes that a waiting call holds beside its arguments. */
const CALL_BYTES = 768
const OBJECT_BYTES = 32
const FIELD_BYTES = 8

/** The calls of one lane that wait to be sent: FIFO, and bounded by the memory that they hold. */
export class CallQueue extends Fifo<PendingCall> {
  readonly #sizes = new Map<PendingCall, number>()
  /** An object that many calls share is in memory once. */
  #counted = new WeakSet<object>()
  #bytes = 0

  /** Adds a call, or returns false when the queue is full. */
  offer(call: PendingCall): boolean {
    if (this.size >= MAX_CALLS_WAITING) {
      if (this.#bytes >= MAX_WAITING_BYTES) return false
      if (this.#bytes === 0) this.#counted = new WeakSet()
      const bytes = CALL_BYTES + estimateBytes(call.args, this.#counted)
      this.#sizes.set(call, bytes)
      this.#bytes += bytes
    }
    this.push(call)
    return true
  }

  override remove(call: PendingCall): void {
    super.remove(call)
    if (this.#bytes === 0) return
    this.#bytes -= this.#sizes.get(call) ?? 0
    this.#sizes.delete(call)
  }

  override clear(): PendingCall[] {
    this.#sizes.clear()
    this.#bytes = 0
    return super.clear()
  }
}

function estimateBytes(args: object, counted: WeakSet<object>): number {
  let bytes = 0
  const pending: unknown[] = Object.values(args)
  while (pending.length > 0) {
    const value = pending.pop()
    bytes += typeof value === 'string' ? FIELD_BYTES + value.length : FIELD_BYTES
    if (typeof value !== 'object' || value === null || counted.has(value)) continue
    counted.add(value)
    bytes += OBJECT_BYTES
    if (ArrayBuffer.isView(value) || value instanceof ArrayBuffer) bytes += value.byteLength
    else if (value instanceof Map || value instanceof Set) for (const item of value) pending.push(item)
    // Of the values that can be sent, only errors may still have getters.
    else if (!(value instanceof Error)) for (const item of Object.values(value)) pending.push(item)
  }
  return bytes
}
