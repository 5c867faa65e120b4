import { expect, test } from 'vitest'
import { claim, InvalidArgument, NotExposed, openNursery } from '../../index.ts'
import { MAX_NAME_BYTES } from '../../node/input/actor-name.ts'
import { failureOf } from '../support/failure-of.ts'
import { actors, fail } from './fixtures/actors.ts'
import { useTestMesh } from './support/test-mesh.ts'

useTestMesh()

test('a function that was not exposed is named before a process is started', async () => {
  const stranger = async (): Promise<number> => 1
  await openNursery(async (nursery) => {
    const error = await failureOf(nursery.runInActor('one', stranger))
    expect(error).toBeInstanceOf(NotExposed)
    expect((error as Error).message).toContain('stranger')
  })
})

test('a nursery and a claim that are sent to another actor are refused, with what to send', async () => {
  await openNursery(async (nursery) => {
    const portal = await nursery.startActor('one', { modules: [actors], startMethod: 'thread' })
    const send = async (value: unknown): Promise<unknown> => await failureOf(portal.run(fail, value as string))
    expect(await send(nursery)).toMatchObject({
      message: expect.stringContaining('args[0] is a Nursery (start') as string,
    })
    await using held = await claim('part')
    expect(await send({ held })).toMatchObject({
      message: expect.stringContaining('is a Claim (send its token)') as string,
    })
    nursery.cancel()
  })
})

test('a name that is empty or too long is refused', async () => {
  await openNursery(async (nursery) => {
    await expect(nursery.startActor('')).rejects.toBeInstanceOf(InvalidArgument)
    await expect(nursery.startActor('x'.repeat(MAX_NAME_BYTES + 1))).rejects.toBeInstanceOf(InvalidArgument)
  })
})

test('children cannot be started after the block has ended', async () => {
  const nursery = await openNursery((open) => open)
  await expect(nursery.startActor('late')).rejects.toBeInstanceOf(InvalidArgument)
  expect(() => nursery.start(() => {})).toThrow(InvalidArgument)
})

test('a body or task that is not a function is refused by name', async () => {
  await expect(openNursery({ strategy: 'one-for-one' } as never)).rejects.toThrow(
    "openNursery takes a function as its body, got { strategy: 'one-for-one' }",
  )
  await openNursery((nursery) => {
    expect(() => nursery.start(5 as never)).toThrow('start takes a function as its body, got 5')
  })
})

test('a module outside an array is refused', async () => {
  await openNursery(async (nursery) => {
    await expect(nursery.startActor('one', { modules: actors as never })).rejects.toThrow(
      'modules must be an array of expose(import.meta, …) results, got {',
    )
  })
})

test('null options and a non-string reason are refused by name', async () => {
  await openNursery(async (nursery) => {
    await expect(nursery.startActor('one', null as never)).rejects.toThrow(
      'the options of startActor must be an object, got null',
    )
    const portal = await nursery.startActor('one', { startMethod: 'thread' })
    await expect(portal.cancelActor({ reason: 5 as never })).rejects.toThrow('reason must be a string, got 5')
    nursery.cancel()
  })
})

test('times out of bounds are refused', async () => {
  await expect(openNursery(() => {}, { graceMs: -1 })).rejects.toBeInstanceOf(InvalidArgument)
  await expect(openNursery(() => {}, { bootTimeoutMs: 0 })).rejects.toBeInstanceOf(InvalidArgument)
})
