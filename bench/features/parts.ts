// The functions, entities and workflows that the groups call.
// oxlint-disable-next-line no-restricted-imports -- it is the user's schema library here, and is installed with greenroom
import * as v from 'valibot'
import { currentActor, entity, expose, type Self, workflow } from '../../index.ts'

export interface Order {
  id: string
  tenant: string
  cents: number
  at: Date
  note: string
  tags: string[]
}

export function order(n: number, note = `Leave parcel ${n} with the neighbour, café "Zoë"`): Order {
  const [id, tenant] = [(Math.imul(n, 2_654_435_761) >>> 0).toString(36), `tenant-${n % 20}`]
  return { id, tenant, cents: (n * 7_919) % 100_003, at: new Date(1.7e12 + n * 1e5), note, tags: ['gift', tenant] }
}

const made = new Map<string, Order[]>()
export function orders(count: number, note?: string): Order[] {
  return made.getOrInsertComputed(`${count} ${note}`, () => Array.from({ length: count }, (_, n) => order(n, note)))
}

export const echo = <T>(value: T): T => value
export const total = (rows: Order[]): number => rows.reduce((sum, { cents }) => sum + cents, 0)
export const checked = (rows: Order[]): number => rows.length
export const pid = (): number => process.pid
export const setTags = (tags: string[]): void => currentActor().setTags(tags)

export function fail(causes: number): never {
  const errors = Array.from({ length: causes }, (_, n) => Object.assign(new RangeError(`row ${n}`), { code: 'ROW' }))
  throw Object.assign(new AggregateError(errors, 'the import has failed'), { expose: true })
}

export function log(lines: number): void {
  for (let n = 0; n < lines; n++) currentActor().log.error(`order ${n} was not paid`)
}

const schema = v.array(v.looseObject({ id: v.string(), cents: v.number(), at: v.date(), tags: v.array(v.string()) }))
export const parts = expose(import.meta, { echo, total, checked, pid, setTags, fail, log, orders }, 'parts', {
  args: { checked: [schema as never] },
})

export function put(self: Self<Order>, value: Order): void {
  self.state = value
}

export function remind(self: Self<Order>, ms: number): void {
  self.setTimer('remind', ms, touch)
}

export function touch(self: Self<Order>): void {
  self.state.cents = -1
}

export const sales = entity(
  import.meta,
  'sale',
  { put, remind, touch },
  {
    initial: () => order(0),
    fields: ({ tenant, cents, at }) => ({ tenant, cents, at }),
    indexes: [['tenant', 'at']],
    allow: () => true,
    view: ({ id, tenant, cents, at }) => ({ id, tenant, cents, at }),
  },
)

/** Takes some steps, and then waits for some signals. */
export const approval = workflow(import.meta, 'approval', async (flow, steps: number, signals: number) => {
  for (let n = 0; n < steps; n++) await flow.step('work', () => order(n))
  for (let n = 0; n < signals; n++) await flow.receive('approve')
})

export const ticker = workflow(import.meta, 'ticker', async (flow, rounds: number) => {
  for (let n = 0; n < rounds; n++) {
    await flow.step('poll', () => n)
    await flow.sleep('rest', 60_000)
  }
})

export const parent = workflow(import.meta, 'parent', async (flow, children: number) => {
  await flow.nursery('all', async (nursery) => {
    for (let n = 0; n < children; n++) await nursery.start(`child-${n}`, approval, 1, 1)
  })
})
