// These wait for a replica's own checks, which run in real time.
import { copyFileSync } from 'node:fs'
import { afterEach, describe, expect, test } from 'vitest'
import { openStore } from '../../durable/store/open-store.ts'
import { currentActor } from '../../index.ts'
import { readVitals } from '../../observe.ts'
import { StoreFailed } from '../../store.ts'
import type { TestActor } from '../../testing/index.ts'
import { eventually } from '../support/eventually.ts'
import { failureOf } from '../support/failure-of.ts'
import { links, refuse, SWITCHED } from './fixtures/switched-store.ts'
import { newFile, opened, receipt, write } from './store/support.ts'
import { add, boxes, countOf, inBox, keyAt, meshOf } from './support.ts'

const WAIT_MS = 30_000

afterEach(() => links.clear())

const statsOf = async (replica: TestActor) => (await replica.act(() => readVitals())).entities![0]!
const serverOf = async (key: string): Promise<unknown> => await inBox(key, () => currentActor().name)

describe('a replica without its store', () => {
  test('leaves its calls, sends and watches to another, says why, and takes them back', async () => {
    const { mesh, replicas } = await meshOf(SWITCHED)
    await mesh.act(async () => {
      const [own, other] = [await keyAt('b'), await keyAt('a')]
      const states = boxes.get(own).watch()
      await states.next()
      links.set('b', { before: refuse })
      await inBox(other, (self) => self.send(boxes.get(own), add, 1))
      expect((await states.next()).value).toEqual({ count: 1 })
      expect(await statsOf(replicas[1]!)).toMatchObject({ storeProblem: 'the link is down' })
      expect(await statsOf(replicas[0]!)).not.toHaveProperty('storeProblem')
      links.clear()
      await eventually('the key is back', async () => (await serverOf(own)) === 'b', WAIT_MS)
      await states.return()
    })
  })

  test('loses a call that hangs in its store, which then commits once', async () => {
    const { mesh, replicas } = await meshOf(SWITCHED)
    await mesh.act(async () => {
      const own = await keyAt('b')
      const silence = Promise.withResolvers<void>()
      links.set('b', { before: () => silence.promise })
      expect(await boxes.get(own).run(add, 1)).toBe(1)
      expect((await statsOf(replicas[1]!)).storeProblem).toContain('has not answered')
      silence.resolve()
      await eventually('the key is back', async () => (await serverOf(own)) === 'b', WAIT_MS)
      expect(await countOf(own)).toBe(1)
    })
  })

  test('fails no call with a lasting fault of its own', async () => {
    const { mesh } = await meshOf(SWITCHED)
    await mesh.act(async () => {
      const own = await keyAt('b')
      links.set('b', { before: () => Promise.reject(new StoreFailed('wrong password')) })
      expect(await boxes.get(own).run(add, 1)).toBe(1)
    })
  })

  test('is only warned of if just one kind of request fails', async () => {
    const { replicas } = await meshOf(SWITCHED, 1)
    links.set('a', { before: (method) => method === 'due' && refuse() })
    await eventually('a warning', async () => (await statsOf(replicas[0]!)).storeWarnings !== undefined, WAIT_MS)
    const stats = await statsOf(replicas[0]!)
    expect(stats.storeWarnings).toEqual([expect.stringContaining('could not look for due timers')])
    expect(stats).not.toHaveProperty('storeProblem')
  })
})

describe('a copy of a store', () => {
  test('cannot serve beside its original, but can replace it', async () => {
    const [original, copy] = [newFile(), newFile()]
    await (await openStore(`sqlite:${original}`))[Symbol.asyncDispose]()
    copyFileSync(original, copy)
    const { mesh, replicas } = await meshOf(`sqlite:${original}`, 1)
    const options = { modules: [boxes], store: `sqlite:${copy}` }
    expect(await failureOf(mesh.startActor('early', options))).toMatchObject({
      code: 'STORE_MISMATCH',
      message: expect.stringContaining('a copy of the store'),
    })
    await replicas[0]!.leave()
    await mesh.startActor('later', options)
    expect(await mesh.act(() => boxes.get('a').run(add, 1))).toBe(1)
  })

  test('that a running replica gets makes all refuse calls, until that replica stops', async () => {
    const { mesh, replicas } = await meshOf(SWITCHED, 3)
    links.set('c', { usesCopy: true })
    const allRefuse = async (): Promise<boolean> =>
      (await Promise.all(replicas.map(statsOf))).every(({ storeProblem }) => storeProblem?.includes('copy'))
    await eventually('all have noticed', allRefuse, WAIT_MS)
    expect(await mesh.act(() => failureOf(countOf('a')))).toMatchObject({ code: 'STORE_MISMATCH' })
    await replicas[2]!.leave()
    const noneRefuses = async (): Promise<boolean> =>
      (await Promise.all(replicas.slice(0, 2).map(statsOf))).every(({ storeProblem }) => storeProblem === undefined)
    await eventually('the others serve again', noneRefuses, WAIT_MS)
    expect(await mesh.act(() => countOf('a'))).toBe(0)
  })
})

test('a store that was purged a year ahead takes calls, keeps their ids, and goes on purging', async () => {
  const url = `sqlite:${newFile()}`
  const store = await opened(url)
  const ahead = Date.now() + 365 * 86_400_000
  await store.commit([write('other/a', { receipts: [receipt('old', ahead), receipt('next', ahead + 1)] })])
  await store.purge(ahead)
  const { mesh } = await meshOf(url, 1)
  const addOnce = async (): Promise<number> => await mesh.act(() => boxes.get('a').with({ id: 'x' }).run(add, 1))
  expect(await addOnce()).toBe(1)
  const isPurged = async (): Promise<boolean> =>
    (await store.load([{ path: 'other/a', id: 'next' }]))[0]!.receipt === undefined
  await eventually('the next receipt is purged', isPurged, WAIT_MS)
  expect(await addOnce()).toBe(1)
})
