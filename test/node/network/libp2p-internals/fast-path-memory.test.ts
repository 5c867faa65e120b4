import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { expect, test } from 'vitest'
import { MuxDecoder } from '../../../../node/network/libp2p-internals/fast-path/mux-decoder.ts'
import { header } from '../../fixtures/fast-path-pair.ts'

// A listener leads to its stream, and from there to the values of a call. The soak shows that with seed 641926.
test.each([
  ['is complete', 4, 4],
  ['is empty', 0, 0],
  ['is handed back to the stock path', 4, 2],
])('an idle connection forgets the stream of a last frame that %s', async (_, length, arrived) => {
  setFlagsFromString('--expose-gc')
  const collect = runInNewContext('gc') as () => void
  const listeners: WeakRef<object>[] = []
  let received = 0
  const decoder = new MuxDecoder({
    onDataHeader: () => {
      const listener = (bytes: Uint8Array): void => {
        received += bytes.byteLength
      }
      listeners.push(new WeakRef(listener))
      return listener
    },
    onFrame: () => expect.unreachable(),
    onBadHeader: () => expect.unreachable(),
    goesOn: () => true,
  })

  decoder.push(Buffer.concat([header(0, 0, 1, length), new Uint8Array(arrived)]))
  if (arrived < length) decoder.takePartial()
  // A WeakRef holds its target until the turn ends.
  await nextTurn()
  collect()

  expect(listeners.map((listener) => listener.deref())).toEqual([undefined])
  expect(received).toBe(arrived)
  expect(decoder.takePartial()).toHaveLength(0)
})
