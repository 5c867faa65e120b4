// What erasing does on every store.
import { describe, expect, it } from 'vitest'
import { erase, pathsToErase } from '../../../durable/admin/erase.ts'
import { type BulkStore, type DumpEntry, OWN_PREFIX } from '../../../durable/store/format.ts'
import { sleep } from '../../../index.ts'
import { collect } from '../../features/pages/support.ts'
import { eventually } from '../../support/eventually.ts'
import { deadline } from '../../support/headroom.ts'
import { receipt, timer, write } from '../store/support.ts'
import type { NewStore } from './query-laws.ts'
import { declareBookings, importStates, later, manyStates, perform, range, serve, set } from './support.ts'

const HOUR_MS = 3_600_000
const MAIL = 'ada@example.org'

export async function contentOf(store: BulkStore): Promise<DumpEntry[]> {
  return (await Array.fromAsync(store.dump())).flat().filter(({ path }) => !path.startsWith(OWN_PREFIX))
}

/** The type and path of each entry that has this text anywhere. */
async function placesOf(store: BulkStore, text: string): Promise<string[]> {
  const hasText = (value: unknown): boolean =>
    value instanceof Uint8Array ? Buffer.from(value).includes(text) : String(value).includes(text)
  const found = (await contentOf(store)).filter((entry) => Object.values(entry).some(hasText))
  return [...new Set(found.map(({ type, path }) => `${type} ${path}`))].toSorted()
}

export function describeErasing(name: string, newStore: NewStore): void {
  describe(`erasing on ${name}`, { timeout: deadline(60_000) }, () => {
    it('leaves nothing of its keys, and all of the others', async () => {
      const { url, store } = await newStore()
      const bookings = declareBookings({ indexes: [['tenant']], retries: { perform: { delayMs: HOUR_MS } } })
      const { mesh, put, keys } = await serve(bookings, url, 2)
      const failing = later(() => Promise.reject(new Error(`no mail to ${MAIL}`)))
      const plan = later((self) => {
        self.setTimer(MAIL, HOUR_MS, set, { note: MAIL })
        self.send(bookings.get(`${self.key}/new`), perform, failing)
      })
      for (const key of ['acme/1', 'acme0']) {
        await put(key, { tenant: MAIL })
        await mesh.act(() => bookings.get(key).run(perform, plan))
      }
      await eventually('both sends have failed', async () => (await store.failing(['booking'])).length === 2)
      const watch = mesh.act(() => collect(bookings.get('acme/1').watch()))
      await (await watch).until({ tenant: MAIL })

      expect(await mesh.act(() => bookings.erase({ prefix: 'acme/' }))).toEqual({ entities: 2, timers: 2, results: 3 })
      const kept = ['entity booking/acme0', 'receipt booking/acme0', 'timer booking/acme0', 'timer booking/acme0/new']
      expect(await placesOf(store, MAIL)).toEqual(kept)
      expect(await keys({ where: { tenant: MAIL } })).toEqual(['acme0'])
      await (await watch).until({})
      const seen: unknown[] = []
      await mesh.act(() =>
        bookings.get('acme/1').run(
          perform,
          later(({ state }) => void seen.push(state)),
        ),
      )
      expect(seen).toEqual([{}])

      expect(await mesh.act(() => bookings.erase({ key: 'acme0' }))).toMatchObject({ entities: 1, timers: 1 })
      expect(await placesOf(store, MAIL)).toEqual(['timer booking/acme0/new'])
      await mesh.act(() => bookings.erase({ all: true }))
      expect([await placesOf(store, MAIL), await mesh.act(() => bookings.count())]).toEqual([[], 0])
    })

    it('does not let a repeated id run again', async () => {
      const { url } = await newStore()
      const bookings = declareBookings()
      const { mesh } = await serve(bookings, url)
      const register = (id: string) => mesh.act(() => bookings.get('acme/1').with({ id }).run(set, { tenant: MAIL }))
      await register('form-1')
      await mesh.act(() => bookings.erase({ prefix: 'acme/' }))
      await expect(register('form-1')).rejects.toMatchObject({ cause: { code: 'ERASED' } })
      expect(await mesh.act(() => bookings.count())).toBe(0)
      expect(await register('form-2')).toEqual({ tenant: MAIL })
    })

    it('cancels running work before it returns, and outlasts keys that keep sending to each other', async () => {
      const { url, store } = await newStore()
      const bookings = declareBookings()
      const { mesh } = await serve(bookings, url, 2)
      const running = new Set<string>()
      let bounces = 0
      const hang = later(async (self) => {
        running.add(self.key)
        await sleep(HOUR_MS).finally(() => running.delete(self.key))
      })
      const bounce: number = later((self) => {
        self.state['bounces'] = bounces++
        self.send(bookings.get(`acme/ring ${bounces % 5}`), perform, bounce)
      })
      await mesh.act(() =>
        bookings.get('acme/slow').run(
          perform,
          later((self) => self.setTimer('t', 0, perform, hang)),
        ),
      )
      await mesh.act(() => Promise.all(range(3).map((at) => bookings.get(`acme/ring ${at}`).run(perform, bounce))))
      await eventually('the work runs', () => running.size === 1 && bounces > 20)
      await mesh.act(() => bookings.erase({ prefix: 'acme/' }))
      expect([...running]).toEqual([])
      expect((await contentOf(store)).filter(({ type }) => type !== 'receipt')).toEqual([])
    })

    it('is finished by a second run, wherever the first was interrupted', async () => {
      const { store } = await newStore()
      await importStates(store, manyStates(2_100))
      const sends = range(1_100).map((at) => timer('booking/key 1', `send:${at}`))
      const receipts = range(10_100).map((at) => receipt(`secret ${at}`))
      await store.commit([write('booking/key x', { setTimers: sends, receipts }), write('booking/other')])
      const paths = pathsToErase('booking', { prefix: 'key ' })
      let steps = 0
      for (let isDone = false; !isDone; steps++) {
        const run = erase(store, paths)
        for (const _ of range(steps + 1)) isDone ||= (await run.next()).done === true
        await run.return(undefined)
      }
      const left = await contentOf(store)
      const results = new Set(left.flatMap((entry) => (entry.type === 'receipt' ? [entry.result.join()] : [])))
      expect([left.length, left[0]!.path, [...results]]).toEqual([10_101, 'booking/other', ['193']])
      expect(steps).toBeGreaterThan(3)
    })
  })
}
