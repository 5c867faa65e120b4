import { entity, type EntityKind, expose, type Self } from '../../index.ts'
import { ratePerSecond } from '../timing/load.ts'

export interface Booking {
  tenant: string
  status: string
  at: Date
  guest: string
}

/** Each member has a store of its own, and so needs a kind of its own. `plain` has no fields. */
const ROLES = ['small', 'medium', 'large', 'indexed', 'plain'] as const
export type Role = (typeof ROLES)[number]

export const INDEX: readonly (keyof Booking)[] = ['tenant', 'status', 'at']
export const RESULTS = 50
const TENANTS = 10
const START = Date.UTC(2026, 0, 1)

export function stateOf(key: number): Booking {
  const status = Math.floor(key / TENANTS) % 4 === 0 ? 'unpaid' : 'paid'
  return {
    tenant: `tenant ${key % TENANTS}`,
    status,
    at: new Date(START + key * 1_000),
    guest: `guest${key}@example.org`,
  }
}

/** The newest unpaid bookings of a random tenant. */
export function nextFilter(): { tenant: string; status: string; at: { gte: Date } } {
  return { tenant: `tenant ${Math.floor(Math.random() * TENANTS)}`, status: 'unpaid', at: { gte: new Date(START) } }
}

/** Each call changes an indexed field. */
export function move(self: Self<Booking>): void {
  self.state.at = new Date(self.state.at.getTime() + 1)
}

const initial = (): Booking => stateOf(0)
const withFields = { fields: ({ tenant, status, at }: Booking) => ({ tenant, status, at }), indexes: [INDEX] }

export const bookings: ReadonlyMap<string, EntityKind<Booking>> = new Map(
  ['sqlite', 'postgres'].flatMap((store) =>
    ROLES.map((role) => {
      const kind = `${store}_${role}`
      return [kind, entity<Booking>(import.meta, kind, { move }, { initial, ...(role !== 'plain' && withFields) })]
    }),
  ),
)

export async function findUnpaid(kind: string): Promise<void> {
  const found = await Array.fromAsync(
    bookings.get(kind)!.list({ where: nextFilter(), orderBy: { at: 'desc' }, limit: RESULTS }),
  )
  if (found.length !== RESULTS) throw new Error(`a query has found ${found.length} bookings`)
}

/** Microseconds for one query that the member makes itself. */
export async function timeQueries(kind: string, windowMs: number): Promise<number> {
  return 1e6 / (await ratePerSecond(1, windowMs, () => findUnpaid(kind))).rate
}

/** MiB. */
export function peakMemory(): number {
  return process.resourceUsage().maxRSS / 1_024
}

export const gauges = expose(import.meta, { timeQueries, peakMemory }, 'booking-gauges')
