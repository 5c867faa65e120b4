// oxlint-disable promise/no-callback-in-promise -- An interceptor's `next` returns a promise.
import { Readable } from 'node:stream'
import { runInNewContext } from 'node:vm'
import { afterEach, beforeEach, describe, expect, expectTypeOf, test } from 'vitest'
import {
  broadcast,
  entity,
  failAfter,
  intercept,
  type InterceptedCall,
  type Interceptor,
  invite,
  openNursery,
  openPool,
  type Self,
  service,
  sleep,
  waitForActor,
  workflow,
} from '../../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { openService } from '../../features/pages/support.ts'
import { chunks, tasks, work as runJob, workAsStream } from '../../patterns/pool/fixtures/tasks.ts'
import { eventually } from '../../support/eventually.ts'
import { expectNothingLeft } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import {
  askThrough,
  Billing,
  charge,
  exposeBilling,
  invoices,
  passRequestIds,
  probes,
  requestId,
  requests,
  till,
  wait,
} from '../fixtures/billing.ts'

expectNothingLeft()

const PROBED = { modules: [probes], setup: passRequestIds }
const INVALID = { code: 'INVALID_ARGUMENT' }
let mesh: TestMesh, server: TestActor, billing: Billing

beforeEach(async () => {
  mesh = await openTestMesh({ mesh: 'market', modules: [probes] })
  billing = new Billing()
  const modules = [exposeBilling(billing), probes]
  server = await mesh.startActor('billing', { ...PROBED, modules, groups: ['billing'], drainMs: 60_000 })
  await mesh.act(passRequestIds)
})
afterEach(() => mesh[Symbol.asyncDispose]())

function inRequest<T>(id: string, body: () => Promise<T>): Promise<T> {
  return mesh.act(() => requests.run(id, body))
}

/** Makes overlapping requests, with a call outside any request between each two. */
async function expectOwnIds(call: () => Promise<unknown>, count = 10): Promise<void> {
  const ids = Array.from({ length: count }, (_, i) => (i % 2 === 0 ? `r${i}` : undefined))
  expect(await Promise.all(ids.map((id) => (id === undefined ? mesh.act(call) : inRequest(id, call))))).toEqual(ids)
}

const noting =
  (calls: InterceptedCall[]): Interceptor =>
  (call, next) => {
    calls.push(call)
    return next()
  }
const wrapErrors: Interceptor = (_call, next) =>
  next().catch((cause: unknown) => Promise.reject(new Error('wrapped', { cause })))
const refuse: Interceptor = () => {
  throw new Error('refused')
}

describe("a request's id", () => {
  test.each<[string, () => Promise<unknown>, number?]>([
    ["a lane's queue", () => server.portal.run(requestId), 5_000],
    ['a portal that retries', () => server.portal.with({ retry: 'idempotent' }).run(requestId)],
    ['a service', () => service('billing').run(requestId)],
    ['a large argument', () => server.portal.run(requestId, new Uint8Array(1_000_000))],
    ['a streaming argument', () => server.portal.run(requestId, Readable.from([1]))],
    ['a call to oneself', async () => await (await waitForActor('test')).run(requestId)],
    ['a lent portal', () => server.portal.run(askThrough, server.portal.only(requestId))],
  ])('stays with its call through %s', (_way, call, count) => expectOwnIds(call, count))

  test('holds for each item of a stream, its clean-up, and a context', async () => {
    const stream = await inRequest('a', async () => service('billing').run(invoices, 3))
    expect(await inRequest('reader', () => Array.fromAsync(stream))).toEqual(['a', 'a', 'a'])
    await inRequest('b', async () => {
      for await (const _ of server.portal.run(invoices, Infinity)) break
    })
    expect(billing.log).toEqual(['a', 'b'])
    await using context = await inRequest('c', () => server.portal.openContext(till, 0))
    expect(context.started).toBe('c')
  })

  test("holds for a pool's tasks that have waited", async () => {
    await mesh.act(() => openPool({ ...PROBED, size: 1 }, (pool) => expectOwnIds(() => pool.run(requestId), 500)))
  })

  test('holds for the idempotent tasks of a pool on another host', async () => {
    await mesh.startActor('far', { allowSpawn: true })
    await mesh.act(() =>
      openPool({ ...PROBED, on: 'far', size: 1 }, (pool) =>
        expectOwnIds(() => pool.with({ retry: 'idempotent' }).run(requestId), 50),
      ),
    )
  })

  test('reaches each recipient of a broadcast, and a root that relays one adds nothing', async () => {
    const plain = await mesh.startActor('plain')
    await server.act(() =>
      openNursery(async (nursery) => {
        for (let i = 0; i < 2; i++) await nursery.startActor('child', PROBED)
        const ask = () => broadcast('child', requestId)
        for (const actor of [mesh, plain])
          await eventually('both are known', async () => (await actor.act(ask)).length === 2)
        intercept({ send: refuse })
        expect(await inRequest('a', ask)).toMatchObject([{ value: 'a' }, { value: 'a' }])
        expect(await plain.act(ask)).toMatchObject([{ status: 'fulfilled' }, { status: 'fulfilled' }])
        nursery.cancel()
      }),
    )
  })

  test('comes neither from a guest or a page, nor from the gateway that has let them in', async () => {
    const gateway = await mesh.startActor('gateway', { ...PROBED, gateway: true })
    const join = await gateway.act(() => invite('market', { can: 'call *' }))
    const guest = await mesh.startActor('guest', { ...PROBED, join })
    const calls: InterceptedCall[] = []
    await server.act(() => intercept({ serve: noting(calls) }))
    const send: Interceptor = (call, next) => {
      call.meta['token'] = 'internal'
      return next()
    }
    for (const actor of [gateway, mesh]) await actor.act(() => intercept({ send }))
    await guest.act(async () => {
      intercept({ send: noting(calls) })
      const portal = await waitForActor('billing')
      await requests.run('forged', () => portal.run(requestId))
      await Array.fromAsync(portal.run(invoices, 1))
    })
    await using site = await requests.run('other', () =>
      openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call *'] }) }),
    )
    using page = await requests.run('other', () => site.join('ada'))
    await page.portal('billing').call('request-probes#requestId')
    expect(calls.map(({ meta }) => meta)).toEqual([{ requestId: 'forged' }, {}, {}, {}, {}])
  })
})

describe.each(['send', 'serve'] as const)('a %s interceptor', (side) => {
  const add = (one: Interceptor) => (side === 'send' ? mesh : server).act(() => intercept({ [side]: one }))
  /** An interceptor's error, as the caller gets it. */
  const thrown = (error: object) => (side === 'send' ? error : { cause: error })
  const useTill = async (total: number): Promise<string> => {
    await using context = await server.portal.openContext(till, total)
    context.stream().end()
    return await context.result()
  }
  const KINDS = [
    () => server.portal.run(charge, 1),
    () => Array.fromAsync(server.portal.run(invoices, 1)),
    () => useTill(1),
  ]
  const FAILING = [
    () => server.portal.run(charge, -1),
    () => Array.fromAsync(server.portal.run(invoices, 2, 'fail')),
    () => useTill(-1),
  ]

  test('sees each call but those of built-ins, until it is disposed', async () => {
    const calls: InterceptedCall[] = []
    {
      using _noting = await add(noting(calls))
      await server.portal.ping()
      for (const call of KINDS) await inRequest<unknown>('a', call)
    }
    await server.portal.run(charge, 2)
    const common = { args: [1], meta: { requestId: 'a' }, peer: { name: side === 'send' ? 'billing' : 'test' } }
    expect(calls).toMatchObject([
      { ...common, functionId: 'billing#charge', kind: 'value' },
      { ...common, functionId: 'billing#invoices', kind: 'stream' },
      { ...common, functionId: 'billing#till', kind: 'context' },
    ])
  })

  test('wraps those that were added after it', async () => {
    for (const name of ['outer', 'inner'])
      await add(async (_call, next) => {
        await sleep(1)
        billing.log.push(name)
        await next()
        billing.log.push(name)
      })
    expect(await server.portal.run(charge, 1)).toBe('1 EUR')
    expect(billing.log).toEqual(['outer', 'inner', 'charge', 'inner', 'outer'])
  })

  test('refuses a call by throwing, and fails one by leaving out next()', async () => {
    await add(async (call, next) => (call.meta.requestId === 'bad' ? await refuse(call, next) : undefined))
    const ofService = [() => service('billing').run(charge, 1), () => service('billing').run(invoices, 1).next()]
    for (const call of [...KINDS, ...ofService]) {
      expect(await failureOf(inRequest<unknown>('bad', call))).toMatchObject(thrown({ message: 'refused' }))
      expect(await failureOf(mesh.act<unknown>(call))).toMatchObject(thrown(INVALID))
    }
    const upload = Readable.from([1])
    await failureOf(server.portal.run(requestId, upload))
    expect(upload.destroyed).toBe(true)
    expect(billing.log).toEqual([])
  })

  test.each<[string, Interceptor]>([
    ['returns', (_call, next) => next(new Error('refused'))],
    ['does not return', async (_call, next) => void next(new Error('refused'))],
    ['catches', (_call, next) => next(new Error('refused')).catch(() => {})],
    ['takes from another realm', (_call, next) => next(runInNewContext("new Error('refused')") as Error)],
  ])('refuses a call with next(error), which it %s', async (_what, interceptor) => {
    await add(interceptor)
    for (const call of KINDS) expect(await failureOf(call())).toMatchObject(thrown({ message: 'refused' }))
    expect(billing.log).toEqual([])
  })

  test.each([null, undefined])('goes on after next(%j)', async (given) => {
    await add((_call, next) => Promise.resolve(given).then(next))
    expect(await server.portal.run(charge, 1)).toBe('1 EUR')
  })

  test.each(['no token', { status: 401 }, { signal: undefined }, false, 0, ''])(
    'refuses a call with next(%j), and names the cure for a library that passes it',
    async (given) => {
      await add((_call, next) => Promise.resolve(given).then(next))
      const refusal = { code: 'INTERCEPTOR_REFUSED', cause: given, message: expect.stringContaining('() => next()') }
      for (const call of KINDS) expect(await failureOf(call())).toMatchObject(thrown(refusal))
      expect(billing.log).toEqual([])
    },
  )

  test('can assign meta, also in sloppy mode, and later writes leave its object alone', async () => {
    const shared = { tenant: 'acme' }
    const calls: InterceptedCall[] = []
    await add(runInNewContext('(call, next) => { call.meta = shared; return next() }', { shared }) as Interceptor)
    await add((call, next) => {
      call.meta.user = 'ada'
      return next()
    })
    await server.act(() => intercept({ serve: noting(calls) }))
    await inRequest('a', () => server.portal.run(charge, 1))
    expect(calls.map(({ meta }) => meta)).toEqual([{ tenant: 'acme', user: 'ada' }])
    expect(shared).toEqual({ tenant: 'acme' })
  })

  test('can assign only an object to meta', async () => {
    await add(runInNewContext("(call, next) => { call.meta = 'acme'; return next() }") as Interceptor)
    expect(await failureOf(server.portal.run(charge, 1))).toMatchObject(thrown(INVALID))
  })

  test('loses no result and no error if it does not return next()', async () => {
    await add(async (_call, next) => void next())
    expect(await Promise.all(KINDS.map((call) => call()))).toEqual(['1 EUR', ['EUR'], '1 EUR'])
    for (const call of FAILING) expect(await failureOf(call())).toMatchObject({ cause: { name: 'RangeError' } })
  })

  test.each<[string, Interceptor]>([
    ['run the function twice', (_call, next) => next().then(next)],
    // @ts-expect-error It has another type.
    ['replace the result', (_call, next) => next().then(() => 'free')],
  ])('cannot %s', async (_what, interceptor) => {
    await add(interceptor)
    expect(await failureOf(server.portal.run(charge, 1))).toMatchObject(thrown(INVALID))
    expect(billing.log).toEqual(['charge'])
  })

  test("can replace the function's error, also in mid-stream, but not a cancel", async () => {
    await add(wrapErrors)
    for (const call of FAILING) expect(await failureOf(call())).toMatchObject(thrown({ message: 'wrapped' }))
    const stream = server.portal.run(invoices, 1, 'fail')
    await failureOf(stream.finished())
    expect(await stream.next()).toMatchObject({ value: 'EUR' })
    await failureOf(stream.next())
    for await (const _ of server.portal.run(invoices, 1, 'wait')) break
    await (await server.portal.openContext(till, 0))[Symbol.asyncDispose]()
    const late = server.portal.with({ timeoutMs: 20 }).run(wait, Infinity)
    expect(await failureOf(late)).toMatchObject({ name: 'DeadlineExceeded' })
  })

  test('cannot retry, and its error has the first one as its cause', async () => {
    await add((_call, next) => next().catch(next))
    const cause = { message: expect.stringContaining('negative') as string }
    expect(await failureOf(server.portal.run(charge, -1))).toMatchObject(thrown({ ...INVALID, cause }))
  })

  test('can put a time limit on a call', async () => {
    await add((_call, next) => failAfter(50, next))
    const calls = [
      () => server.portal.run(wait, Infinity),
      () => Array.fromAsync(server.portal.run(invoices, 1, 'wait')),
      async () => await (await server.portal.openContext(till, 0)).result(),
    ]
    for (const call of calls) expect(await failureOf(call())).toMatchObject(thrown({ name: 'DeadlineExceeded' }))
  })

  test('starts no call that has timed out while it waited', async () => {
    const gate = Promise.withResolvers<void>()
    const outcome = Promise.withResolvers<unknown>()
    await add((_call, next) => gate.promise.then(next).catch(outcome.resolve))
    const late = server.portal.with({ timeoutMs: 200, graceMs: 0 }).run(charge, 1)
    expect(await failureOf(late)).toMatchObject({ name: 'DeadlineExceeded' })
    await server.portal.ping()
    gate.resolve()
    expect(await outcome.promise).toMatchObject({ name: 'Cancelled' })
    expect(billing.log).toEqual([])
  })

  test('holds up a drain as its call does', async () => {
    let leaving: Promise<void> | undefined
    await add(async (_call, next) => {
      leaving = mesh.act(() => server.leave())
      await sleep(50)
      return await next()
    })
    expect(await mesh.act(() => service('billing').run(charge, 1))).toBe('1 EUR')
    await leaving
  })
})

test("each attempt of a service passes the interceptors, whose errors do not hide a replica's death", async () => {
  const calls: InterceptedCall[] = []
  await mesh.act(() => [intercept({ send: wrapErrors }), intercept({ send: noting(calls) })])
  await server.act(() => intercept({ serve: () => sleep(Infinity) }))
  const answer = inRequest('a', () => service('billing', { retry: 'idempotent' }).run(requestId))
  await eventually('it is sent', () => calls.length === 1)
  await mesh.startActor('spare', { ...PROBED, groups: ['billing'] })
  await server.die()
  expect(await answer).toBe('a')
  expect(calls.map(({ peer }) => peer.name)).toEqual(['billing', 'spare'])
})

test("a service does not repeat a call because an interceptor's own call was refused", async () => {
  const send: Interceptor = async (call, next) => {
    await next()
    if (call.functionId === 'billing#charge') await server.portal.call('audit#record')
  }
  await mesh.startActor('spare', { modules: [exposeBilling(billing)], groups: ['billing'] })
  await mesh.act(() => intercept({ send }))
  const error = await failureOf(mesh.act(() => service('billing').run(charge, 1)))
  expect(billing.log).toEqual(['charge'])
  expect(error).toMatchObject({ code: 'INTERCEPTOR_FAILED' })
})

test('entities and workflows pass no interceptor, but the calls that they make do', async () => {
  const work = async () => [requests.getStore(), await service('billing').run(requestId)]
  const look = (_self: Self<number>) => work()
  const accounts = entity(import.meta, 'intercepted-account', { look }, { initial: () => 0 })
  const payouts = workflow(import.meta, 'intercepted-payout', (flow) => flow.step('work', work))
  const replica = await mesh.startActor('replica', { ...PROBED, modules: [probes, accounts, payouts] })
  const calls: InterceptedCall[] = []
  for (const actor of [mesh, replica]) await actor.act(() => intercept({ send: noting(calls), serve: refuse }))
  await inRequest('a', async () => {
    expect(await accounts.get('ada').run(look)).toEqual([undefined, undefined])
    expect(await accounts.get('ada').read()).toBe(0)
    await payouts.get('ada').start()
    expect(await payouts.get('ada').result()).toEqual([undefined, undefined])
  })
  expect(calls.map(({ functionId }) => functionId)).toEqual(['request-probes#requestId', 'request-probes#requestId'])
})

test('a call without a grant reaches no interceptor', async () => {
  const closed = await mesh.startActor('closed', { modules: [probes], grants: 'required' })
  await closed.act(() => intercept({ serve: refuse }))
  expect(await failureOf(inRequest('a', () => closed.portal.run(requestId)))).toMatchObject({
    cause: { name: 'NotGranted' },
  })
})

test('serve sees that a result or an item cannot be sent', async () => {
  const actor = await mesh.startActor('worker', { modules: [tasks] })
  await actor.act(() => intercept({ serve: wrapErrors }))
  const job = { n: 0, act: 'unsendable' } as const
  const wrapped = { cause: { message: 'wrapped', cause: INVALID } }
  expect(await failureOf(actor.portal.run(runJob, job))).toMatchObject(wrapped)
  expect(await failureOf(actor.portal.run(workAsStream, job).next())).toMatchObject(wrapped)
  const invoked = await actor.portal.invoke(`${tasks.namespace}#workAsStream`, [job])
  expect(invoked.kind === 'stream' && (await failureOf(Array.fromAsync(invoked.items)))).toMatchObject(wrapped)
})

test.each([10_000, 5_000_000])(
  'a time limit in serve ends a stream of %i-byte items that nobody reads',
  async (bytes) => {
    const actor = await mesh.startActor('worker', { modules: [tasks] })
    await actor.act(() => intercept({ serve: (_call, next) => failAfter(300, next) }))
    const stream = actor.portal.run(chunks, Infinity, bytes)
    await stream.next()
    await eventually('the call has ended', async () => (await actor.portal.stats()).served.inFlight === 0)
    expect(await failureOf(Array.fromAsync(stream))).toMatchObject({ cause: { name: 'DeadlineExceeded' } })
  },
)

test("a page's refusal of the main entry's named() names its own entry", async () => {
  await using site = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call *'] }) })
  using page = await site.join('ada')
  expect(() => page.portal('billing').run(charge as never)).toThrow('greenroom/web')
})

test('invoke passes the serve interceptors', async () => {
  await server.act(() => intercept({ serve: refuse }))
  expect(await failureOf(server.portal.invoke('billing#charge', [1]))).toMatchObject({ cause: { message: 'refused' } })
})

test.each([
  ['an object', { user: {} }, INVALID],
  ['too many bytes', { token: 'é'.repeat(4_096) }, { limit: 'MAX_META_BYTES' }],
  ['too many entries', Array.from({ length: 33 }, () => 0), { limit: 'MAX_META_ENTRIES' }],
])('a call whose meta has %s is not sent', async (_what, meta, error) => {
  const send: Interceptor = (call, next) => {
    Object.assign(call.meta, meta)
    return next()
  }
  await mesh.act(() => intercept({ send }))
  expect(await failureOf(server.portal.run(charge, 1))).toMatchObject(error)
  expect(billing.log).toEqual([])
})

test('a send interceptor that wraps its own calls without end fails', async () => {
  await mesh.act(() => intercept({ send: (_call, next) => server.portal.run(requestId).then(next) }))
  expect(await failureOf(server.portal.run(charge, 1))).toMatchObject({ limit: 'MAX_INTERCEPTOR_DEPTH' })
})

test('intercept refuses bad options, a missing actor and endless additions', async () => {
  for (const options of [undefined, {}, refuse, { send: 1 }, { receive: refuse }])
    expect(await failureOf(mesh.act(() => intercept(options as never)))).toMatchObject(INVALID)
  expect(passRequestIds).toThrow(expect.objectContaining({ code: 'NO_ACTOR' }))
  expect(await failureOf(mesh.act(() => Array.from({ length: 64 }, passRequestIds)))).toMatchObject({
    limit: 'MAX_INTERCEPTORS',
  })
  // @ts-expect-error Only an Error refuses a call.
  expectTypeOf(() => intercept({ send: (_call, next) => next('refused') })).toBeFunction()
  // @ts-expect-error It does not return next().
  expectTypeOf(() => intercept({ send: (_call, next) => void next() })).toBeFunction()
})
