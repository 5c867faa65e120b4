// The kinds of query-costs.ts. Each member has a store of its own, and so needs kinds of its own.
import assert from 'node:assert/strict'
import { entity, type EntityKind, expose, type Workflow, workflow } from '../../index.ts'
import { ratePerSecond } from '../timing/load.ts'
import { type Booking, INDEX, move, RESULTS, stateOf } from './bookings.ts'

export type Size = 'few' | 'many'

const IDLE_WORKFLOWS = 100

const initial = (): Booking => stateOf(0)
const withFields = { fields: ({ tenant, status, at }: Booking) => ({ tenant, status, at }), indexes: [INDEX] }
const bySize = <T>(declare: (size: Size) => T): Record<Size, T> => ({ few: declare('few'), many: declare('many') })
const declareJob = (name: string): Workflow<[], number> => workflow(import.meta, name, () => 1)

export const listed: Record<Size, EntityKind<Booking>> = bySize((size) =>
  entity<Booking>(import.meta, `listed_${size}`, { move }, { initial, ...withFields }),
)
export const plain: Record<Size, EntityKind<Booking>> = bySize((size) =>
  entity<Booking>(import.meta, `plain_${size}`, { move }, { initial }),
)
export const jobs: Record<Size, Workflow<[], number>> = bySize((size) => declareJob(`job_${size}`))
export const idle: Record<Size, Workflow<[], number>[]> = bySize((size) =>
  Array.from({ length: size === 'few' ? 1 : IDLE_WORKFLOWS }, (_, at) => declareJob(`idle_${size}_${at}`)),
)

/** Goes through one tenant's bookings. Returns the process's CPU time in microseconds. */
export async function listAll(size: Size, expected: number): Promise<number> {
  const before = process.cpuUsage()
  let found = 0
  for await (const _ of listed[size].list({ where: { tenant: 'acme' } })) found += 1
  assert.equal(found, expected)
  const { user, system } = process.cpuUsage(before)
  return user + system
}

/** Microseconds for one query of the newest runs. */
export async function timeNewest(size: Size, windowMs: number): Promise<number> {
  const query = async (): Promise<void> => {
    const found = await Array.fromAsync(jobs[size].list({ orderBy: { startedAt: 'desc' }, limit: RESULTS }))
    assert.equal(found.length, RESULTS)
  }
  return 1e6 / (await ratePerSecond(1, windowMs, query)).rate
}

export function processId(): number {
  return process.pid
}

export const meters = expose(import.meta, { listAll, timeNewest, processId }, 'cost-meters')
