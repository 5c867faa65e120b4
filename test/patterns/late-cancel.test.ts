import { expect, test } from 'vitest'
import { expose, openPool, service } from '../../index.ts'
import { openTestMesh } from '../../testing/index.ts'
import { expectNothingLeft } from '../support/expect-nothing-left.ts'

expectNothingLeft()

const REASON = new Error('the reason of the signal')
let controller: AbortController

/** Aborts its caller's signal as it ends, so that the cancel crosses its last reply. */
export async function* abortAtEnd(): AsyncGenerator<number> {
  yield 1
  controller.abort(REASON)
}
const modules = [expose(import.meta, { abortAtEnd })]

test('a stream of a service or a pool throws the reason of a signal that aborts as its producer ends', async () => {
  await using mesh = await openTestMesh()
  await mesh.startActor('replica', { modules, groups: ['late'] })
  await mesh.act(() =>
    openPool({ modules, size: 1 }, async (pool) => {
      for (const way of [service('late'), pool]) {
        controller = new AbortController()
        const stream = way.with({ signal: controller.signal }).run(abortAtEnd)
        await expect(Array.fromAsync(stream)).rejects.toBe(REASON)
        expect(await Array.fromAsync(way.run(abortAtEnd))).toEqual([1])
      }
    }),
  )
})
