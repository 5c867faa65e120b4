// Each root of a named test mesh is on a machine of its own, unless it is given one.
import { copyFileSync, rmSync } from 'node:fs'
import { afterEach, expect, onTestFinished, test, vi } from 'vitest'
import { openStore } from '../../durable/store/open-store.ts'
import type { BulkStore } from '../../durable/store/format.ts'
import { entity } from '../../index.ts'
import { openTestMesh, type TestActor, type TestActorOptions } from '../../testing/index.ts'
import { failureOf } from '../support/failure-of.ts'
import { newFile } from './store/support.ts'
import { add, boxes, countOf } from './support.ts'

afterEach(() => void vi.unstubAllEnvs())

const REFUSED = { code: 'STORE_MISMATCH', message: expect.stringMatching(/'box'.*GREENROOM_REPLACE_STORE=/) as string }

/** A mesh in which a replica on the machine `first` has stored a count of 500. */
async function meshWithCount() {
  const mesh = await openTestMesh({ mesh: 'shop', logLevel: 'silent' })
  onTestFinished(async () => await mesh[Symbol.asyncDispose]())
  const serve = async (name: string, file: string, options: TestActorOptions = {}): Promise<TestActor> =>
    await mesh.startActor(name, { modules: [boxes], store: `sqlite:${file}`, ...options })
  const file = newFile()
  const first = await serve('first', file)
  await mesh.act(() => boxes.get('a').run(add, 500))
  return { mesh, serve, file, first, count: async () => await mesh.act(() => countOf('a')) }
}

async function idOf(file: string): Promise<string> {
  await using store = await openStore(`sqlite:${file}`)
  return store.id
}

test('a machine that has never seen the dead replica is refused an empty store, also if it requires grants', async () => {
  const { serve, file, first, count } = await meshWithCount()
  await first.die()
  const empty = newFile()
  await vi.waitFor(async () => expect(await failureOf(serve('second', empty))).toMatchObject(REFUSED), 30_000)
  expect(await failureOf(serve('second', empty, { grants: 'required' }))).toMatchObject(REFUSED)
  await serve('second', file)
  expect(await count()).toBe(500)
})

test('a store whose file was deleted is refused, and its backup is taken under any path', async () => {
  const { serve, file, first, count } = await meshWithCount()
  await first.leave()
  const backup = newFile()
  copyFileSync(file, backup)
  rmSync(file)
  expect(await failureOf(serve('first', file))).toMatchObject(REFUSED)
  await serve('first', backup)
  expect(await count()).toBe(500)
})

test('GREENROOM_REPLACE_STORE gives up only the store that it names, and is needed only once', async () => {
  const { serve, file, first, count } = await meshWithCount()
  await first.leave()
  const next = newFile()
  vi.stubEnv('GREENROOM_REPLACE_STORE', 'yes')
  expect(await failureOf(serve('first', next))).toMatchObject({ message: expect.stringContaining(await idOf(file)) })
  vi.stubEnv('GREENROOM_REPLACE_STORE', `other,${await idOf(file)}`)
  const replaced = await serve('second', next)
  expect(await count()).toBe(0)
  await replaced.leave()
  expect(await failureOf(serve('second', newFile()))).toMatchObject(REFUSED)
  vi.unstubAllEnvs()
  // This machine was away, and still remembers the first store.
  await serve('first', next)
})

test('an imported store, a new kind and memory: need no consent', async () => {
  const { mesh, serve, file, first, count } = await meshWithCount()
  await first.leave()
  const others = entity(import.meta, 'other', { add }, { initial: () => ({ count: 0 }) })
  await serve('apart', newFile(), { modules: [others] })
  await (await mesh.startActor('trial', { modules: [boxes], store: 'memory:' })).leave()
  expect(await failureOf(serve('second', newFile()))).toMatchObject({
    message: expect.stringContaining(await idOf(file)),
  })
  const imported = newFile()
  {
    await using from = (await openStore(`sqlite:${file}`)) as BulkStore
    await using to = (await openStore(`sqlite:${imported}`)) as BulkStore
    await to.restore(from.dump())
  }
  await serve('second', imported)
  expect(await count()).toBe(500)
})
