import { expect, test } from 'vitest'
import { cancelScope, openNursery, type RemoteStream } from '../../../index.ts'
import { within } from '../../support/within.ts'
import { listeners, remainingAlong, sum, take, upper } from '../../rpc/fixtures/listeners.ts'
import { useTestMesh } from '../../nursery/support/test-mesh.ts'

useTestMesh()

async function* words(...list: string[]): AsyncGenerator<string> {
  for (const word of list) yield await Promise.resolve(word)
}

async function* numbers(left: () => void): AsyncGenerator<number> {
  try {
    for (let i = 1; ; i++) yield await Promise.resolve(i)
  } finally {
    left()
  }
}

test('a one-shot takes a stream argument and streams its result', async () => {
  const shouted: string[] = []
  await openNursery(async (nursery) => {
    const portal = await nursery.runInActor('upper', upper, words('hi', 'ho'))
    const stream: RemoteStream<string> = portal.result()
    for await (const word of stream) shouted.push(word)
  })
  expect(shouted).toEqual(['HI', 'HO'])
})

test('cancelling the reader of a one-shot ends the stream and the actor', async () => {
  const open = openNursery(async (nursery) => {
    const portal = await nursery.runInActor('endless', remainingAlong, [])
    let read = 0
    const { cancelled } = await cancelScope(async (scope) => {
      for await (const _ of portal.result()) if (++read === 3) scope.cancel()
    })
    expect([cancelled, read]).toEqual([true, 3])
    await expect(portal.result().next()).rejects.toMatchObject({ code: 'STREAM_CLOSED' })
  })
  await within('the nursery', open)
})

test('a daemon that stops reading a stream argument closes its source', async () => {
  let left = 0
  await openNursery(async (nursery) => {
    const portal = await nursery.startActor('listener', { modules: [listeners] })
    const taken = portal.run(
      take<number>,
      numbers(() => {
        left += 1
      }),
      3,
    )
    expect(await within('the items', taken)).toEqual([1, 2, 3])
    async function* few(): AsyncGenerator<number> {
      for (const number of [1, 2, 3, 4]) yield await Promise.resolve(number)
    }
    expect(await within('the sum', portal.run(sum, few()))).toBe(10)
    nursery.cancel()
  })
  expect(left).toBe(1)
})

test('the stream arguments of a one-shot are closed when its boot fails', async () => {
  let left = 0
  const source: AsyncIterable<number> = {
    [Symbol.asyncIterator]: () => ({
      next: async () => await Promise.resolve({ done: false, value: 1 }),
      return: async () => {
        left += 1
        return await Promise.resolve({ done: true, value: undefined })
      },
    }),
  }
  const started = openNursery(async (nursery) => await nursery.runInActor('sum', sum, source), { bootTimeoutMs: 1 })
  await expect(within('the nursery', started)).rejects.toMatchObject({ code: 'BOOT_FAILED' })
  expect(left).toBe(1)
})
