import { afterAll, beforeAll, expect, test } from 'vitest'
import { expose } from '../../../rpc/functions/exposed.ts'
import { fanOut } from '../../../rpc/streams/fan-out.ts'
import type { Portal } from '../../../rpc/caller/portal.ts'
import { failureOf } from '../../support/failure-of.ts'
import { type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'

async function* letters(first = 'a'): AsyncGenerator<string> {
  yield first
  yield 'z'
}
const delegating = (): AsyncGenerator<string> => letters()
const delegatingLater = async (): Promise<AsyncGenerator<string>> => await Promise.resolve(letters())
const bound = letters.bind(undefined, 'b')
const wrapped = new Proxy(letters, {})
const size = (value: string): number => value.length
const refuse = (): number => {
  throw new RangeError('not today')
}
const module = expose(import.meta, { bound, delegating, delegatingLater, refuse, size, wrapped })

const ADVICE =
  'returns an async iterator but is not an async function*: write `async function*` and `yield*` what it returns'

let mesh: InProcessMesh
let portal: Portal
beforeAll(async () => {
  mesh = await meshInProcess([module], 2)
  portal = mesh.actors[0]!.portalTo(mesh.actors[1]!)
})
afterAll(async () => await mesh[Symbol.asyncDispose]())

test('an async function* that is bound or behind a proxy streams like itself', async () => {
  expect(await Array.fromAsync(portal.run(bound))).toEqual(['b', 'z'])
  expect(await Array.fromAsync(portal.run(wrapped, 'c'))).toEqual(['c', 'z'])
})

test('iterating a plain function’s returned stream throws advice each time, with no unhandled rejection', async () => {
  const strays: unknown[] = []
  const onStray = (error: unknown): void => void strays.push(error)
  process.on('unhandledRejection', onStray)
  try {
    for (let i = 0; i < 2; i++) {
      const items: string[] = []
      const loop = async (): Promise<void> => {
        for await (const item of portal.run(delegating)) items.push(item)
      }
      expect(await failureOf(loop())).toMatchObject({ message: expect.stringContaining(ADVICE) })
      expect(items).toEqual([])
    }
    expect(await failureOf(Array.fromAsync(fanOut(portal.run(delegating)).subscribe()))).toMatchObject({
      message: expect.stringContaining(ADVICE),
    })
    // Strays are told after the microtasks of the turn that they were left in.
    await new Promise(setImmediate)
    expect(strays).toEqual([])
  } finally {
    process.off('unhandledRejection', onStray)
  }
})

test('awaiting a returned stream, or calling it by name, gives the same advice', async () => {
  await expect(portal.run(delegating)).rejects.toThrow(ADVICE)
  await expect(portal.run(delegatingLater)).rejects.toThrow(ADVICE)
  await expect(portal.call(`${module.namespace}#delegating`)).rejects.toThrow(ADVICE)
})

test('a loop over one value is refused, and a promise that nobody awaited is no stream', async () => {
  const loop = async (): Promise<void> => {
    for await (const _ of portal.run(size, 'four') as unknown as AsyncIterable<never>);
  }
  await expect(loop()).rejects.toThrow('returns a value, not a stream: await the call')
  const early = portal.run(size, 'four')
  await expect(portal.run(size, early as never)).rejects.toThrow('args[0] is a promise (await it first)')
  expect(await early).toBe(4)
})

test('once a function has given a value, its calls give plain promises', async () => {
  await portal.run(size, 'four')
  expect(Symbol.asyncIterator in portal.run(size, 'five')).toBe(false)
})

test('a first call’s failure has the awaiting caller’s stack', async () => {
  const whoeverCalls = async (): Promise<number> => await portal.run(refuse)
  expect(await failureOf(whoeverCalls())).toMatchObject({ stack: expect.stringContaining('whoeverCalls') })
})
