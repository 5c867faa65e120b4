import { expect, test } from 'vitest'
import { MAX_PIECE_BYTES } from '../../../rpc/wire/protocol.ts'
import { type InProcessActor, meshInProcess } from '../../support/mesh-in-process.ts'
import { echo, stage } from '../fixtures/stage.ts'

test('a refused argument names its path, and counts as no call', async () => {
  await using mesh = await meshInProcess([stage, stage])
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  const records = Array.from({ length: 200 }, (_, id): { id: unknown } => ({ id }))
  expect(await a.portalTo(b).run(echo, records)).toEqual(records)
  const { made } = await b.portalTo(a).stats()
  records[150]!.id = echo
  await expect(a.portalTo(b).run(echo, records)).rejects.toThrow('args[0][150].id is a function')
  expect((await b.portalTo(a).stats()).made).toMatchObject({ started: made.started, failed: 0 })
})

test('records around the size limit of a lane arrive whole', async () => {
  await using mesh = await meshInProcess([stage, stage])
  const [a, b] = mesh.actors as [InProcessActor, InProcessActor]
  for (const limit of [MAX_PIECE_BYTES, 1023 * 1024])
    for (let less = 0; less < 60; less += 4) {
      const values = ['x', 'y'].map((letter) => ({ text: letter.repeat(limit - less) }))
      expect(await Promise.all(values.map((value) => a.portalTo(b).run(echo, value)))).toEqual(values)
    }
})
