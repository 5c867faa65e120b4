// The type check runs this file too. Each @ts-expect-error is a mistake that it must find, and all else must compile.
import { expect, test } from 'vitest'
import {
  type Entity,
  entity,
  type EntityFunction,
  type EntityKind,
  type EntityOptions,
  type EntityRetryOptions,
  type Self,
} from '../../index.ts'

interface Plan {
  status: 'open' | 'paid'
  items: { kind: 'seat' | 'disk'; at: Date }[]
  note?: string
}

const meta = (): { url: string } => ({ url: import.meta.url })
const initial = (): Plan => ({ status: 'open', items: [] })

async function charge(self: Self<Plan>, cents: number, _note?: string) {
  self.send(plans.get(self.key), refund, cents)
  await plans.get('other').run(refund, cents)
}
function refund(self: Self<Plan>, cents: number): number {
  return self.state.items.length + cents
}
const close = (self: Self<Plan>) => self.delete()
const rename = (self: Self<Plan>, name: string) => void Object.assign(self.state, { note: name })

const plans = entity(meta(), 'plan', { charge, refund, close }, { initial })
const trials = entity(meta(), 'trial', { refund, rename }, { initial })

test('a function that the kind does not list is a type error, and NotExposed', async () => {
  // @ts-expect-error
  await expect(plans.get('a').run(rename, 'ada')).rejects.toMatchObject({ code: 'NOT_EXPOSED' })
  // @ts-expect-error
  await expect(plans.get('a').with({ id: '1' }).run(rename, 'ada')).rejects.toMatchObject({ code: 'NOT_EXPOSED' })
  // @ts-expect-error
  const _send = (self: Self<Plan>) => self.send(plans.get('a'), rename, 'ada')
})

test('a misspelt function in the options is a type error, and InvalidArgument', () => {
  // @ts-expect-error
  expect(() => entity(meta(), 'x', { charge }, { initial, retries: { chrage: { attempts: 2 } } })).toThrow('chrage')
  // @ts-expect-error
  expect(() => entity(meta(), 'x', { charge }, { initial, limits: { chrage: { atOnce: 2 } } })).toThrow('chrage')
  // @ts-expect-error
  expect(() => entity(meta(), 'x', { charge }, { initial, limits: { charge: { atonce: 2 } } })).toThrow('atOnce')
  // @ts-expect-error
  expect(() => entity(meta(), 'x', { close }, { initial, schedules: { clos: { cron: '@daily' } } })).toThrow('clos')
  // @ts-expect-error
  expect(() => entity(meta(), 'x', { close }, { initial, migrations: [{ args: { clos: () => [] } }] })).toThrow('clos')
})

/** Only the types can find these mistakes. */
function mistakes(): void {
  // @ts-expect-error
  entity(meta(), 'x', { charge, rename }, { initial, retries: { charge: { attempts: 2, otherwise: rename } } })
  // @ts-expect-error
  entity(meta(), 'x', { close, refund }, { initial, retries: { close: { attempts: 2, otherwise: refund } } })
  // @ts-expect-error
  entity(meta(), 'x', { close }, { initial, migrations: [(old: { open: boolean }) => ({ open: old.open })] })
  // @ts-expect-error
  entity(meta(), 'x', { close }, { initial, migrations: [initial, (old) => ({ status: 1, items: old.items })] })
  // @ts-expect-error
  entity(meta(), 'x', { close }, { initial, migrations: [{ state: (old) => ({ status: old.status }) }] })
  // @ts-expect-error
  entity(meta(), 'x', { close }, { initial, migrations: [(old: { status: string }) => ({ ...old, itmes: [] })] })
  // @ts-expect-error
  entity(meta(), 'x', { close }, { initial, migrations: [(old: { status: string }) => old] })
  // @ts-expect-error
  entity(meta(), 'x', { refund }, { initial, migrations: [{ args: { refund: (cents) => ({ cents }) } }] })
}

/** Programs that were right with release 0.4.0, and the new options. */
async function rightPrograms(isTrial: boolean, steps: ((old: string) => unknown)[]): Promise<unknown[]> {
  const kinds: EntityKind<Plan>[] = [plans, trials]
  const handle: Entity<Plan> = plans.get('a')
  const anyFunction: EntityFunction<Plan> = refund
  const retries: Record<string, EntityRetryOptions<Plan>> = { charge: { attempts: 2, otherwise: refund } }
  const options: EntityOptions<Plan> = { initial, retries }
  const forward = async <Args extends unknown[], Result>(fn: EntityFunction<Plan, Args, Result>, ...args: Args) =>
    await plans.get('a').run(fn, ...args)
  const ask = async <Result>(fn: (self: Self<Plan>) => Result) => await plans.get('a').run(fn)
  const declare = <State>(start: () => State, step: (old: string) => State, fn: EntityFunction<State>) =>
    entity(meta(), 'x', { fn }, { initial: start, migrations: [step] })
  const stateOf = async <State>(kind: EntityKind<State>): Promise<State> => await kind.get('a').read()
  const total: number = await (isTrial ? trials : plans).get('a').run(refund, 1)
  const plan: Plan = await stateOf(plans)
  let chosen = plans.get('a')
  if (isTrial) chosen = trials.get('a')
  const counters = entity<{ n: number }>(
    meta(),
    'x',
    { add: (self, n) => self.state.n + n },
    { initial: () => ({ n: 0 }) },
  )
  const byName: Record<string, EntityFunction<Plan>> = { refund }
  return [
    [kinds, handle, total, plan, chosen, counters, forward, ask, declare],
    plans.get('a').run(anyFunction, 1),
    plans.get('a').run(charge, 1),
    plans.get('a').run(close),
    entity(meta(), 'x', { charge, refund }, options),
    entity(meta(), 'x', { charge, refund }, { initial, retries }),
    entity(meta(), 'x', byName, { initial, retries: { refund: { attempts: 1, otherwise: rename } } })
      .get('a')
      .run(refund, 1),
    entity(meta(), 'x', {}, { initial, migrations: [(old: { name: string }) => ({ names: [old.name] })] }),
    entity(meta(), 'x', { charge, close }, { initial, retries: { charge: { attempts: 2, otherwise: close } } }),
    entity(meta(), 'x', { close }, { initial, migrations: [] }),
    entity(meta(), 'x', { close }, { initial, migrations: steps }),
    entity(meta(), 'x', { close }, { initial, migrations: [(old) => old] }),
    entity(meta(), 'x', { close }, { initial, migrations: [(old: unknown): unknown => old] }),
    entity(
      meta(),
      'x',
      { close },
      { initial, migrations: [(old: Record<string, unknown>) => ({ ...old, items: [] })] },
    ),
    entity(meta(), 'x', { close }, { initial, migrations: [(old: object) => ({ ...old, items: [] })] }),
    entity(meta(), 'x', { close }, { initial, migrations: [(old: Record<string, unknown>) => old] }),
    entity(meta(), 'x', { close }, { initial, migrations: isTrial ? [initial] : [] }),
    entity(
      meta(),
      'x',
      { close },
      {
        initial,
        migrations: [
          (old) => ({ seats: old }),
          (old: { at: Date }) => ({ status: 'open', items: [{ kind: 'seat', at: old.at }] }),
        ],
      },
    ),
    entity(
      meta(),
      'x',
      { charge, close },
      {
        initial,
        retries: {
          charge: { attempts: 4, delayMs: (error, _attempt) => (error.isFinal ? false : error.retryAfterMs) },
        },
        limits: { charge: { atOnce: 20, perMinute: 600 } },
        schedules: { close: { cron: '* * * * *', overlap: 'skip' } },
        migrations: [
          { state: initial, args: { charge: (cents) => [{ amount: cents }] } },
          { args: { charge: (price) => [price.amount] } },
        ],
      },
    ),
  ]
}

const _typeChecked = [mistakes, rightPrograms]
