// A guest may never read its results and items. They wait encoded, outside the gateway's heap.
import { encode } from '../../rpc/codec/codec.ts'
import { SMALL_VALUE_BYTES } from '../../rpc/codec/heap-budget.ts'
import { transferable } from '../../rpc/codec/transferable.ts'
import { Encoded } from '../../rpc/codec/value-writer.ts'

/** Encodes a value, unless it takes little heap as it is. */
export function offHeap(value: unknown): unknown {
  const isHeavy =
    typeof value === 'string'
      ? value.length > SMALL_VALUE_BYTES
      : typeof value === 'object' && value !== null && !ArrayBuffer.isView(value)
  return isHeavy ? new Encoded(encode(transferable(value, 'a forwarded value'))) : value
}

/** Applies {@link offHeap} to each item. A generator would keep the decoded item while it is suspended. */
export function offHeapItems(items: AsyncIterable<unknown>): AsyncIterableIterator<unknown> {
  const source = items[Symbol.asyncIterator]()
  const leave = async (): Promise<IteratorResult<unknown>> =>
    (await source.return?.()) ?? { done: true, value: undefined }
  return {
    next: async () => {
      const item = await source.next()
      try {
        return item.done === true ? item : { done: false, value: offHeap(item.value) }
      } catch (error) {
        await leave()
        throw error
      }
    },
    return: leave,
    [Symbol.asyncIterator]() {
      return this
    },
  }
}
