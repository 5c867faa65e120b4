import { randomInt } from 'node:crypto'
import { Readable } from 'node:stream'
import { onTestFinished } from 'vitest'
import { type BulkStore, pathOf, STORE_PAGE } from '../../../durable/store/format.ts'
import { entity, type EntityKind, type EntityOptions, type Self } from '../../../index.ts'
import { readVitals } from '../../../observe.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { openTestMesh, type TestActor } from '../../../testing/index.ts'
import { encoded } from '../admin/support.ts'

/** Any values under any names. */
export type Booking = Record<string, unknown>
export type Bookings = EntityKind<Booking>

export const range = (length: number): number[] => Array.from({ length }, (_, at) => at)

export function set(self: Self<Booking>, changes: Booking): Booking {
  return Object.assign(self.state, changes)
}

const bodies: ((self: Self<Booking>) => unknown)[] = []

/** Runs code that {@link later} has registered. */
export async function perform(self: Self<Booking>, body: number): Promise<unknown> {
  return await bodies[body]!(self)
}

export function later(body: (self: Self<Booking>) => unknown): number {
  return bodies.push(body) - 1
}

/** Declares the kind anew, as a deploy does. */
export function declareBookings(options: Partial<EntityOptions<Booking>> = {}): Bookings {
  const defaults = { initial: () => ({}), fields: ({ tenant, status, at }: Booking) => ({ tenant, status, at }) }
  return entity<Booking>({ url: import.meta.url }, 'booking', { set, perform }, { ...defaults, ...options })
}

/** A mesh whose replicas a, b and so on serve a kind. It ends with the test at the latest. */
export async function serve(bookings: Bookings, store: string, count = 1) {
  const log: string[] = []
  onTestFinished(redirectLogs((line) => log.push(line)))
  const mesh = await openTestMesh({ store, logLevel: 'warn' })
  onTestFinished(async () => await mesh[Symbol.asyncDispose]())
  const replicas: TestActor[] = []
  for (const name of 'abcd'.slice(0, count)) replicas.push(await mesh.startActor(name, { modules: [bookings] }))
  return {
    mesh,
    replicas,
    log,
    put: async (key: string, changes: Booking) => await mesh.act(() => bookings.get(key).run(set, changes)),
    keys: async (query: Parameters<Bookings['list']>[0]) => await mesh.act(() => keysOf(bookings.list(query))),
    count: async (where: Booking) => await mesh.act(() => bookings.count({ where })),
    warnings: async () => (await replicas.at(-1)!.act(() => readVitals())).entities![0]!.storeWarnings?.join() ?? '',
    [Symbol.asyncDispose]: async () => await mesh[Symbol.asyncDispose](),
  }
}

export async function keysOf(found: AsyncIterable<{ key: string }>): Promise<string[]> {
  return await Array.fromAsync(found, ({ key }) => key)
}

/** Stores states without fields, as an import does. */
export async function importStates(
  store: BulkStore,
  states: Iterable<readonly [key: string, state: Booking]>,
): Promise<void> {
  const rows = Array.from(states, ([key, state]) => ({
    type: 'entity',
    path: pathOf('booking', key),
    rev: 1,
    version: 0,
    state: encoded(state),
  }))
  const pages = range(Math.ceil(rows.length / STORE_PAGE)).map((at) =>
    rows.slice(at * STORE_PAGE, (at + 1) * STORE_PAGE),
  )
  await store.restore(Readable.from(pages))
}

/** Every tenth is unpaid. */
export function manyStates(length: number): [string, Booking][] {
  return range(length).map((at) => [
    `key ${at}`,
    { tenant: `t${at % 7}`, status: at % 10 === 0 ? 'unpaid' : 'paid', at },
  ])
}

/** Random characters of four bytes each, which a database can hardly compress. */
export function noise(length: number): string {
  return Array.from({ length }, () => String.fromCodePoint(randomInt(0x1_00_00, 0x10_ff_ff))).join('')
}
