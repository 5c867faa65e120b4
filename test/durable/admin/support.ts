import { Readable } from 'node:stream'
import { type BulkStore, pack, pathOf, toBytes } from '../../../durable/store/format.ts'
import type { StoredTimer } from '../../../durable/store/store.ts'
import { DUE_BOUNDS } from '../../../durable/store/timer-status.ts'
import type { Client } from '../../cli/dashboard/support/client.ts'
import { opened, timer } from '../store/support.ts'

export const encoded = (value: unknown): Uint8Array => toBytes(pack(value, 'value'))

/** A parked timer that pays 5 cents into a till once it is retried. */
export function parked(key: string, fields: Partial<StoredTimer> = {}): StoredTimer {
  const failure = { due: DUE_BOUNDS.lastParked, attempts: 4, error: 'card 4111', body: encoded(['pay', [5]]) }
  return timer(pathOf('till', key), 'timer:pay', { ...failure, ...fields })
}

/** The same, but its next attempt is in an hour. */
export function failing(key: string, fields: Partial<StoredTimer> = {}): StoredTimer {
  return parked(key, { due: Date.now() + 3_600_000, attempts: 2, ...fields })
}

/** Stores timers, and an empty till for each of their keys. */
export async function seed(url: string, timers: readonly StoredTimer[]): Promise<BulkStore> {
  const store = await opened(url)
  const paths = new Set(timers.map(({ path }) => path))
  const rows = Array.from(paths, (path) => ({ type: 'entity', path, rev: 1, version: 0, state: encoded({ cents: 0 }) }))
  await store.restore(Readable.from([rows, timers.map((one) => ({ type: 'timer', ...one }))]))
  return store
}

/** Sends a page's request about tills. Returns its JSON, or the status and text of a refusal. */
export async function postTo(client: Client, route: string, body: object = {}): Promise<unknown> {
  const { status, text } = await client.send(`POST /entities/${route}`, { kind: 'till', ...body })
  return status === 200 ? JSON.parse(text) : `${status} ${text}`
}
