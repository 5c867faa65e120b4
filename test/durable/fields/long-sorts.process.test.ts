import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import { joinMesh } from '../../../web/index.ts'
import { openService, openValve } from '../../features/pages/support.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'
import { newFile, opened } from '../store/support.ts'
import { declareBookings, importStates, keysOf, manyStates, serve } from './support.ts'

// The meshes end after `afterEach`.
beforeEach(() => onTestFinished(watchLeftovers()))

const NEWEST_FIRST = { orderBy: { at: 'desc' } } as const
const newestFirst = (length: number): string[] => Array.from({ length }, (_, at) => `key ${length - 1 - at}`)
const authenticate = () => ({ user: 'ada', can: ['call booking#$list'] })

/** Serves a kind whose views only the replica can sort. `passes` counts how often it has gone through them. */
async function serveViews(length: number) {
  const url = `sqlite:${newFile()}`
  await importStates(await opened(url), manyStates(length))
  let passes = 0
  const allow = ({ key }: { key: string }): boolean => {
    if (key === 'key 0') passes += 1
    return true
  }
  const { mesh, count } = await serve(declareBookings({ allow, view: ({ at }) => ({ at }) }), url)
  await count({ at: 0 })
  return { mesh, passes: () => passes }
}

test.each([
  { store: 'a store', query: '?new', indexes: [], limits: [4_000, 4_000] },
  { store: 'an index', query: '?indexed', indexes: [['at']], limits: [1_000, 1_000, 1_000, 1_000, 1_000] },
  {
    store: "a store without 'supportsAnyLimit'",
    query: '?old',
    indexes: [],
    limits: [1_000, 1_000, 1_000, 1_000, 1_000],
  },
])('$store sorts 4,500 entities in pages of $limits.0', async ({ query, indexes, limits }) => {
  const url = `${new URL('fixtures/store-with-limits.ts', import.meta.url).href}${query}`
  await importStates(await opened(url), manyStates(4_500))
  const { keys, count } = await serve(declareBookings({ indexes }), url)
  await count({ at: 0 })
  const asked: unknown[] = []
  const record = (limit: unknown): void => void asked.push(limit)
  subscribe('test:sorted-query', record)
  onTestFinished(() => void unsubscribe('test:sorted-query', record))

  expect(await keys(NEWEST_FIRST)).toEqual(newestFirst(4_500))
  expect(asked).toEqual(limits)
})

test("a page's sorted list of 5,000 views goes through the kind three times", async () => {
  const { mesh, passes } = await serveViews(5_000)
  await using service = await openService(mesh, { authenticate })
  using page = await joinMesh({ url: `ws://127.0.0.1:${service.port}/mesh` })

  expect(await keysOf(page.entities('booking').list(NEWEST_FIRST))).toEqual(newestFirst(5_000))
  expect(passes()).toBe(3)
})

test('a page cuts a slow slice short, and its list goes on from there', async () => {
  const { mesh, passes } = await serveViews(1_000)
  await using service = await openService(mesh, { authenticate })
  await using valve = await openValve(service.port)
  using page = await joinMesh({ url: valve.url })
  const timeoutMs = deadline(3_000)

  const keys: string[] = []
  for await (const { key } of page.entities('booking').with({ timeoutMs }).list(NEWEST_FIRST)) {
    if (keys.push(key) !== 250) continue
    valve.shut()
    setTimeout(valve.open, timeoutMs / 3)
  }
  expect(keys).toEqual(newestFirst(1_000))
  expect(passes()).toBeGreaterThanOrEqual(3)
})
