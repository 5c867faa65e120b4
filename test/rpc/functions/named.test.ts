import { expect, expectTypeOf, onTestFinished, test, vi } from 'vitest'
import {
  broadcast,
  expose,
  named,
  namedModule,
  openNursery,
  openPool,
  type Portal,
  type RemoteStream,
  service,
} from '../../../index.ts'
import { openTestMesh } from '../../../testing/index.ts'
import { tasks } from '../../patterns/pool/fixtures/tasks.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import type * as BillingModule from '../fixtures/billing.ts'
import { Billing, charge, exposeBilling, invoices, probes, till, type wait } from '../fixtures/billing.ts'

expectNothingLeft()

const INVALID = { code: 'INVALID_ARGUMENT' }

test('a named function stands for a bound method in portals, services and broadcasts', async () => {
  await using mesh = await openTestMesh()
  const { portal } = await mesh.startActor('billing', { modules: [exposeBilling(new Billing())], groups: ['billing'] })
  await mesh.act(async () => {
    expect(await portal.only(charge).run(charge, 10)).toBe('10 EUR')
    expect(await service('billing').run(charge, 10)).toBe('10 EUR')
    expect(await broadcast('billing', charge, 10)).toMatchObject([{ value: '10 EUR' }])
    expect(await Array.fromAsync(portal.run(invoices, 2))).toEqual(['EUR', 'EUR'])
    expect(await Array.fromAsync(service('billing').run(invoices, 1))).toEqual(['EUR'])
    await using context = await portal.openContext(till, 1)
    await context.stream().send(2)
    context.stream().end()
    expect(await context.result()).toBe('3 EUR')
  })
})

test("a named function can be a pool's task and set-up", async () => {
  await using mesh = await openTestMesh()
  const pause = named<typeof wait>('request-probes#wait')
  const result = mesh.act(() =>
    openPool({ modules: [probes], size: 1, setup: [pause, 0] }, (pool) => pool.run(pause, 0)),
  )
  await expect(result).resolves.toBeUndefined()
})

test('a named function is refused where its code is needed, and with a wrong id or kind', async () => {
  await using mesh = await openTestMesh()
  const { portal } = await mesh.startActor('billing', { modules: [exposeBilling(new Billing())] })
  const misuses = [
    () => charge(1),
    () => named('charge'),
    () => named('billing#charge', 'context' as never),
    () => expose(import.meta, { charge }, 'stubs'),
    () => openNursery((nursery) => nursery.runInActor('once', charge, 1)),
  ]
  for (const misuse of misuses) expect(await failureOf(mesh.act<unknown>(misuse))).toMatchObject(INVALID)
  expect(await failureOf(portal.run(named('billing#invoices')))).toMatchObject({ cause: INVALID })
  expect(await failureOf(portal.run(named('billing#refund')))).toMatchObject({ cause: { code: 'NOT_EXPOSED' } })
})

test('each actor of a process serves its own object, until it exposes another', async () => {
  await using mesh = await openTestMesh()
  const starts = ['EUR', 'USD'].map((name) => mesh.startActor(name, { modules: [exposeBilling(new Billing(name))] }))
  const actors = await Promise.all(starts)
  const chargeAll = () => Promise.all(actors.map(({ portal }) => portal.run(charge, 1)))
  expect(await chargeAll()).toEqual(['1 EUR', '1 USD'])
  await actors[0]!.act(() => exposeBilling(new Billing('CHF')))
  expect(await chargeAll()).toEqual(['1 CHF', '1 USD'])
})

test('one actor refuses two objects under one id', async () => {
  await using mesh = await openTestMesh()
  const modules = ['EUR', 'USD'].map((name) => exposeBilling(new Billing(name)))
  await expect(mesh.startActor('both', { modules })).rejects.toThrow(/billing#\w+ of two objects/)
})

test('each test can serve its own fake under one id', async () => {
  for (const fake of [() => 'paid', () => 'declined']) {
    await using mesh = await openTestMesh({ modules: [expose(import.meta, { fake }, 'fakes')], groups: ['fakes'] })
    expect(await mesh.act(() => service('fakes').call('fakes#fake'))).toBe(fake())
  }
})

test('a root serves methods that it exposes after its start, if it has their namespace', async () => {
  await using mesh = await openTestMesh()
  const late = await mesh.startActor('late', { modules: [expose(import.meta, {}, 'late-billing')] })
  const billing = new Billing()
  await late.act(() => expose(import.meta, { charge: billing.charge.bind(billing) }, 'late-billing'))
  expect(await late.portal.call('late-billing#charge', 1)).toBe('1 EUR')
})

test('one actor refuses two objects that were each exposed with their own { url }', async () => {
  await using mesh = await openTestMesh()
  const modules = [new Billing(), new Billing()].map((one) =>
    expose({ url: import.meta.url }, { charge: one.charge.bind(one) }, 'two-billings'),
  )
  await expect(mesh.startActor('both', { modules })).rejects.toMatchObject(INVALID)
})

test("an actor with an empty module does not serve an earlier actor's object", async () => {
  await using mesh = await openTestMesh()
  const modules = [expose(import.meta, {}, 'next-billing')]
  for (const currency of ['EUR', 'USD']) {
    const actor = await mesh.startActor(currency, { modules })
    const call = () => actor.portal.call('next-billing#charge', 1)
    expect(await failureOf(call())).toMatchObject({ cause: { code: 'NOT_EXPOSED' } })
    expect(await actor.portal.describe()).toEqual([])
    const billing = new Billing(currency)
    await actor.act(() => expose(import.meta, { charge: billing.charge.bind(billing) }, 'next-billing'))
    expect(await call()).toBe(`1 ${currency}`)
    await actor.leave()
  }
})

/** Exposes an object as a bundled module would: with a wrapper, and a new `{ url }`. */
function wrap(currency: string, namespace: string) {
  const billing = new Billing(currency)
  return expose({ url: import.meta.url }, { charge: (amount: number) => billing.charge(amount) }, namespace)
}

test('wrappers of two objects under one id are refused', async () => {
  await using mesh = await openTestMesh()
  const modules = [wrap('EUR', 'twice'), wrap('USD', 'twice')]
  await expect(mesh.startActor('a', { modules })).rejects.toThrow('twice#charge of two objects')
})

test('in production each actor serves the wrapper in its modules', async () => {
  vi.stubEnv('NODE_ENV', 'production')
  onTestFinished(() => void vi.unstubAllEnvs())
  await using mesh = await openTestMesh()
  const first = await mesh.startActor('a', { modules: [wrap('EUR', 'wrapped')] })
  const second = await mesh.startActor('b', { modules: [wrap('USD', 'wrapped')] })
  expect(await first.portal.call('wrapped#charge', 1)).toBe('1 EUR')
  expect(await second.portal.call('wrapped#charge', 1)).toBe('1 USD')
})

test("an actor with an empty module warns that it serves an earlier actor's wrapper", async () => {
  await using mesh = await openTestMesh()
  const modules = [expose(import.meta, {}, 'inherited')]
  const first = await mesh.startActor('a', { modules })
  await first.act(() => wrap('EUR', 'inherited'))
  await first.leave()
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  await mesh.startActor('b', { modules })
  expect(String(write.mock.calls)).toContain('an earlier actor has exposed inherited#charge')
})

test('expose warns that it leaves out the methods of an instance', () => {
  using write = vi.spyOn(process.stderr, 'write').mockReturnValue(true)
  expose(import.meta, new Map() as never, 'instance')
  expect(String(write.mock.calls)).toContain('.bind(')
})

test("a loop over a named stream that lacks 'stream' throws the cure", async () => {
  await using mesh = await openTestMesh()
  const count = named(`${tasks.namespace}#count`)
  await mesh.startActor('counter', { modules: [tasks], groups: ['counters'] })
  await mesh.act(() =>
    openPool({ modules: [tasks], size: 1 }, async (pool) => {
      for (const call of [() => pool.run(count), () => service('counters').run(count)])
        await expect(Array.fromAsync(call() as never)).rejects.toThrow("named(id, 'stream')")
    }),
  )
})

test('a wrong type does not compile', () => {
  expectTypeOf((portal: Portal) => portal.run(charge, 1)).returns.toEqualTypeOf<Promise<string>>()
  expectTypeOf((portal: Portal) => portal.run(invoices, 1)).returns.toEqualTypeOf<RemoteStream<string>>()
  expectTypeOf((portal: Portal) => [
    // @ts-expect-error The amount is a number.
    portal.run(charge, '1'),
    // @ts-expect-error The amount is missing.
    service('billing').run(charge),
    // @ts-expect-error A broadcast takes no stream.
    broadcast('billing', invoices, 1),
    // @ts-expect-error It takes no context.
    portal.openContext(charge),
    // @ts-expect-error The total is a number.
    portal.openContext(till, '1'),
    // @ts-expect-error A generator needs its kind.
    named<Billing['invoices']>('billing#invoices'),
    // @ts-expect-error It is no generator.
    named<Billing['charge']>('billing#charge', 'stream'),
    // @ts-expect-error It is no function.
    named<Billing['log']>('billing#log'),
  ]).toBeFunction()
})

test('a named module works with portals, services and pools', async () => {
  await using mesh = await openTestMesh()
  const { portal } = await mesh.startActor('billing', { modules: [exposeBilling(new Billing())], groups: ['billing'] })
  const billing = namedModule<Billing>('billing', { charge: 'value', invoices: 'stream', till: 'value' })
  const probe = namedModule<{ wait: typeof wait }>('request-probes', { wait: 'value' })
  await mesh.act(async () => {
    expect(await portal.run(billing.charge, 10)).toBe('10 EUR')
    expect(await Array.fromAsync(service('billing').run(billing.invoices, 1))).toEqual(['EUR'])
    await using context = await portal.openContext(billing.till, 1)
    expect(context.started).toBe('EUR')
    await openPool({ modules: [probes], size: 1 }, (pool) => pool.run(probe.wait, 0))
  })
})

test.each([
  [undefined, { charge: 'value' }, 'the namespace'],
  ['a#b', { charge: 'value' }, "'a#b#charge'"],
  ['billing', undefined, 'kinds by name'],
  ['billing', ['charge'], 'kinds by name'],
  ['billing', { charge: undefined }, 'the kind of billing#charge'],
  ['billing', { till: 'context' }, 'use one of value, stream'],
])('namedModule(%j, %j) throws its cure', (namespace, kinds, cure) => {
  expect(() => namedModule(namespace as never, kinds as never)).toThrow(cure)
})

test('a named module must match its interface', () => {
  interface Api {
    readonly currency: string
    charge(cents: number): Promise<string>
    watch?(): AsyncGenerator<number>
    find(id: number): number
    find(name: string): string
  }
  const kinds = { charge: 'value', watch: 'stream', find: 'value' } as const
  const api = namedModule<Api>('api', kinds)
  expectTypeOf<keyof typeof api>().toEqualTypeOf<'charge' | 'watch' | 'find'>()
  expectTypeOf((portal: Portal) => portal.run(api.watch)).returns.toEqualTypeOf<RemoteStream<number>>()
  expectTypeOf((portal: Portal) => portal.run(api.find, 'ada')).returns.toEqualTypeOf<Promise<string>>()
  expectTypeOf((portal: Portal) => [
    // @ts-expect-error The amount is a number.
    portal.run(api.charge, '1'),
    // @ts-expect-error A function is missing.
    namedModule<Api>('api', { watch: 'stream', find: 'value' }),
    // @ts-expect-error The optional function is missing.
    namedModule<Api>('api', { charge: 'value', find: 'value' }),
    // @ts-expect-error There is no such function.
    namedModule<Api>('api', { ...kinds, chrage: 'value' }),
    // @ts-expect-error It is no function.
    namedModule<Api>('api', { ...kinds, currency: 'value' }),
    // @ts-expect-error It is no generator.
    namedModule<Api>('api', { ...kinds, charge: 'stream' }),
    // @ts-expect-error It is a generator.
    namedModule<Api>('api', { ...kinds, watch: 'value' }),
    // @ts-expect-error It has no kind.
    namedModule<Api>('api', { ...kinds, charge: undefined }),
    // @ts-expect-error Without an interface, it has no functions.
    namedModule('api', kinds).charge,
  ]).toBeFunction()
})

test("a module's type is an interface, without its constants and classes", () => {
  type Names = keyof ReturnType<typeof namedModule<typeof BillingModule>>
  expectTypeOf<Extract<Names, 'wait' | 'probes' | 'Billing'>>().toEqualTypeOf<'wait'>()
})
