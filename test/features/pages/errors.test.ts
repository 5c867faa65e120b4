// An error stays on the server, unless it is meant for pages and guests.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { inspect } from 'node:util'
import * as v from 'valibot'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import {
  Cancelled,
  type Context,
  entity,
  expose,
  invite,
  openNursery,
  registerError,
  type Self,
  TaskFailed,
  topic,
  waitForActor,
  workflow,
} from '../../../index.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { joinMesh, named, type WebMesh } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
import { desk, hanging } from './fixtures/rooms.ts'
import { captureLog, collect, openService, openValve, patiently } from './support.ts'

const SECRET = 'ace_of_spades'

function caught(work: () => unknown): Error {
  try {
    work()
  } catch (error) {
    return error as Error
  }
  throw new Error('it has not failed')
}

const ofPackage = (): Error => caught(() => v.parse(v.number(), SECRET))

const exposed = <T extends object>(error: T): T => Object.assign(error, { expose: true })

class Registered extends Error {}
registerError(Registered, 'errors/Registered')

const UNFORESEEN = {
  'an own error': () => new Error(SECRET),
  'a bug': () => new TypeError(SECRET),
  'a text': () => SECRET,
  'a value': () => ({ token: SECRET }),
  'a quoted value': () => new TaskFailed('api#deal', 0, { token: SECRET }),
  'a truthy mark': () => Object.assign(new Error(SECRET), { expose: 'yes' }),
  'a registered class that opts out': () => Object.assign(new Registered(SECRET), { expose: false }),
  'an exposed cause': () => new Error(SECRET, { cause: exposed(new Error('mine')) }),
  'a package': ofPackage,
  'a plain object': () => ({ message: 'duplicate key', details: SECRET }),
  'a plain cause': () => exposed(new Error('the move has failed', { cause: { message: SECRET } })),
  'a file': () => caught(() => readFileSync(`/${SECRET}`)),
  'a cause': () => exposed(new Error('the move has failed', { cause: ofPackage() })),
  'a quoted cause': () => exposed(new Error(`the move has failed: ${ofPackage().message}`, { cause: ofPackage() })),
  'a property': () => Object.assign(exposed(new Error('the move has failed')), { details: [{ error: ofPackage() }] }),
  'one of several': () => exposed(new AggregateError([exposed(new Error('mine')), ofPackage(), SECRET])),
  'a suppressed error': () => exposed(new SuppressedError(exposed(new Error('mine')), ofPackage())),
}

class SoldOut extends Error {
  override name = 'SoldOut'
  expose = true
  left = 0
}
/** As those of http-errors. */
class Inherits extends Error {
  get expose(): boolean {
    return true
  }
}
class Declined extends SoldOut {
  token = SECRET
  card = SECRET
  buyer = { name: 'eve', hash: SECRET }
  toJSON() {
    return { error: { left: this.left, card: '****', buyer: { name: this.buyer.name } } }
  }
}

const MEANT = {
  own: () => new SoldOut('no seat is left'),
  'an inherited mark': () => Object.assign(new Inherits('no seat is left'), { left: 0 }),
  'a registered class': () => Object.assign(new (class extends Registered {})('no seat is left'), { left: 0 }),
  'a list of problems': () => Object.assign(new SoldOut('no seat is left'), { errors: ['row', { message: 'seat' }] }),
  'a toJSON': () => new Declined('no seat is left'),
  'a cause with a toJSON': () => new SoldOut('full', { cause: new Declined('no seat is left') }),
  'a cancel': () =>
    new SoldOut('no seat is left', { cause: new Cancelled('dealer', `its nursery failed (${SECRET})`) }),
  'own value': () => exposed({ reason: 'no seat is left', left: 0 }),
}
type Fault = keyof typeof UNFORESEEN | keyof typeof MEANT

function fail(fault: Fault): never {
  throw { ...UNFORESEEN, ...MEANT }[fault]()
}
async function settle(fault: Fault) {
  return await Promise.allSettled([Promise.try(fail, fault)])
}
async function* settleEach(fault: Fault) {
  yield await settle(fault)
}
async function talk(context: Context, fault: Fault): Promise<void> {
  context.started(await settle(fault))
  await context.stream().send(await settle(fault))
}
async function failInTalk(context: Context, fault: Fault): Promise<void> {
  context.started()
  fail(fault)
}
async function* failLater(fault: Fault): AsyncGenerator<number> {
  yield 1
  fail(fault)
}
async function passOn(fault: Fault): Promise<void> {
  await (await waitForActor('south')).run(fail, fault)
}
const api = expose(import.meta, { fail, failLater, passOn, settle, settleEach, talk, failInTalk }, 'api')

const move = (_self: Self<string>, fault: Fault): never => fail(fault)
const relay = async (_self: Self<string>, fault: Fault): Promise<void> => await games.get('inner').run(move, fault)
const hide = (self: Self<string>): void => {
  self.state = 'no number'
}
const keep = (self: Self<unknown>, fault: Fault): void => {
  self.state = { lastError: caught(() => fail(fault)) }
}
const jobs = entity(import.meta, 'job', { keep }, { initial: (): unknown => ({}), allow: () => true })
const games = entity(
  import.meta,
  'game',
  { move, relay, hide },
  {
    initial: () => '',
    fields: (state) => ({ [SECRET]: Number(state) }),
    allow: () => true,
    view: () => 'nothing',
  },
)
const deal = workflow(
  import.meta,
  'deal',
  async (flow, fault: Fault, attempts: number) =>
    await flow.step('shuffle', () => fail(fault), { attempts, delayMs: 600_000 }),
  { allow: () => true },
)

const CAN = ['call api#*', 'call desk#*', 'call game#*', 'call job#*', 'call deal#*', 'subscribe jobs']

let mesh: TestMesh, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ mesh: 'casino', logLevel: 'warn', gateway: 'ws://127.0.0.1:0' })
  for (const name of ['north', 'south']) await mesh.startActor(name, { modules: [api, games, jobs, deal] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

async function openPage(options: Parameters<typeof openService>[1] = {}) {
  const stack = new AsyncDisposableStack()
  const log = stack.use(captureLog())
  const authenticate = () => ({ user: 'eve', can: CAN })
  const service = stack.use(await openService(mesh, { authenticate, ...options }))
  const valve = stack.use(await openValve(service.port))
  const page = stack.use(await joinMesh({ url: valve.url }))
  return Object.assign(stack, { log, valve, page })
}

async function openGuest() {
  const stack = new AsyncDisposableStack()
  const log = stack.use(captureLog())
  const page: WebMesh = stack.use(await joinMesh(await mesh.act(() => invite('casino', { can: CAN }))))
  return Object.assign(stack, { log, page, valve: undefined })
}

const CALLERS = [
  ['a page', openPage],
  ['a guest', openGuest],
] as const
const show = (value: unknown): string => inspect(value, { depth: 20 })

const ROUTES = {
  'a context': async (page: WebMesh, fault: Fault) => {
    await using context = await page.portal('north').openContext(named<typeof talk>('api#failInTalk'), fault)
    await context.result()
  },
  'an exposed function': (page: WebMesh, fault: Fault) => page.portal('north').call('api#fail', fault),
  'a stream': (page: WebMesh, fault: Fault) => Array.fromAsync(page.portal('north').stream('api#failLater', fault)),
  'a call behind a call': (page: WebMesh, fault: Fault) => page.portal('north').call('api#passOn', fault),
  'an entity': (page: WebMesh, fault: Fault) => page.entity<typeof games>('game', 'one').run('move', fault),
  'a nested entity': (page: WebMesh, fault: Fault) => page.entity<typeof games>('game', 'one').run('relay', fault),
  'a run': async (page: WebMesh, fault: Fault) => {
    const run = page.workflow<typeof deal>('deal', fault)
    await run.start(fault, 1)
    await run.result()
  },
}

// Security: Read another user's data in an unforeseen error
describe.each(CALLERS)('%s', (_caller, open) => {
  test.each(Object.entries(ROUTES))('gets only the id of an unmarked error from %s', async (_route, request) => {
    await using opened = await open()
    const { page, valve, log } = opened
    for (const fault of Object.keys(UNFORESEEN) as Fault[]) {
      const text = show(await failureOf(request(page, fault)))
      expect({ fault, text }).toEqual({ fault, text: expect.stringContaining('INTERNAL_ERROR') })
      expect(text).not.toContain(SECRET)
      // A run stores a plain object without an id, so its key serves as one.
      const [, id = JSON.stringify(fault)] = /under the id (\w+)/.exec(text) ?? []
      expect(log.text().slice(log.text().indexOf(id))).toContain(SECRET)
    }
    expect(valve?.received() ?? '').not.toContain(SECRET)
    expect(log.text()).toContain('expose: true')
  })

  test.each(Object.entries(ROUTES))(
    'gets a marked error from %s, without what toJSON hides',
    async (_route, request) => {
      await using opened = await open()
      for (const fault of Object.keys(MEANT) as Fault[]) {
        const text = show(await failureOf(request(opened.page, fault)))
        expect({ fault, text }).toEqual({ fault, text: expect.stringMatching(/no seat is left[^]*left: 0/) })
        expect(text).not.toMatch(new RegExp(`INTERNAL_ERROR|${SECRET}`))
      }
    },
  )

  test.each<[Fault, string]>([
    ['a package', 'INTERNAL_ERROR'],
    ['a toJSON', 'no seat is left'],
  ])('gets %s inside a value as it would if that were thrown', async (fault, expected) => {
    await using opened = await open()
    const north = opened.page.portal('north')
    const job = opened.page.entity<typeof jobs>('job', fault)
    await job.run('keep', fault)
    await using context = await north.openContext(named<typeof talk>('api#talk'), fault)
    await using watch = job.watch()
    const values = [
      await north.call('api#settle', fault),
      await Array.fromAsync(north.stream('api#settleEach', fault)),
      context.started,
      await context.stream().next(),
      await job.read(),
      await watch.next(),
      await Array.fromAsync(opened.page.entities('job').list({ prefix: fault })),
    ]
    for (const value of values) expect(show(value)).toContain(expected)
    expect(show(values)).not.toContain(SECRET)
  })
})

test("a guest's program gets no error of a run, however it reads the state", async () => {
  using _log = captureLog()
  const starts = [
    ['a package', 1],
    ['a value', 1],
    ['a package', 2],
  ] as const
  for (const [fault, attempts] of starts) {
    const run = deal.get(`read ${fault} ${attempts}`)
    await mesh.act(() => run.start(fault, attempts))
    await expect.poll(async () => show(await mesh.act(() => run.read())), patiently).toContain(SECRET)
  }
  const guest = await mesh.startActor('guest', { join: await mesh.act(() => invite('casino', { can: CAN })) })
  await guest.act(async () => {
    const north = await waitForActor('north')
    const range = { prefix: 'read ' }
    const query = { ...range, where: { user: null } }
    const reads: unknown[] = []
    for (const request of [range, query])
      reads.push(await Array.fromAsync(deal.list(request)), await Array.fromAsync(north.stream('deal#$list', request)))
    for (const key of starts.map((start) => `read ${start.join(' ')}`)) {
      await using watch = deal.get(key).watch()
      reads.push(await deal.get(key).read(), await north.call('deal#$read', key), await watch.next())
    }
    for (const read of reads) expect(show(read)).toContain('has failed')
    expect(show(reads)).not.toContain(SECRET)
  })
})

test("a call whose actor is stopped does not get the error of that one's nursery", async () => {
  await using opened = await openPage()
  let failure: Promise<unknown> | undefined
  const block = mesh.act(() =>
    openNursery(async (nursery) => {
      await nursery.startActor('dealer', { modules: [desk] })
      await expect.poll(() => opened.page.portal('dealer').call('desk#whoAmI'), patiently).toBe('eve')
      failure = failureOf(opened.page.portal('dealer').call('desk#hang', 'doomed'))
      await expect.poll(() => hanging.size, patiently).toBe(1)
      throw new Error(SECRET)
    }),
  )
  await expect(block).rejects.toThrow(SECRET)
  expect(await failure).toMatchObject({ cause: { code: 'CANCELLED' } })
  expect(opened.valve.received()).not.toContain(SECRET)
})

test.each(CALLERS)('%s gets no reason of a nested cancel, and the errors in fields as errors', async (_, open) => {
  await using opened = await open()
  const north = opened.page.portal('north')
  const outcomes = [await failureOf(north.call('api#fail', 'a cancel')), await north.call('api#settle', 'a cancel')]
  for (const outcome of outcomes) expect(show(outcome)).toContain('CANCELLED')
  expect(show(outcomes)).not.toContain(SECRET)
  expect(await failureOf(north.call('api#fail', 'a property'))).toMatchObject({
    cause: { details: [{ error: { code: 'INTERNAL_ERROR' } }] },
  })
})

test('an own error keeps its message when only its cause is hidden', async () => {
  await using opened = await openPage()
  expect(await failureOf(ROUTES['an entity'](opened.page, 'a cause'))).toMatchObject({
    cause: { message: 'the move has failed', cause: { code: 'INTERNAL_ERROR', id: expect.any(String) } },
  })
})

test('the error of a step that will be tried again is hidden too', async () => {
  await using opened = await openPage()
  const run = opened.page.workflow<typeof deal>('deal', 'again')
  const states = collect(run.watch())
  await run.start('a package', 2)
  await expect.poll(() => states.seen.at(-1)?.waitingFor?.error, patiently).toBeDefined()
  expect(opened.valve.received()).not.toContain(SECRET)
  expect((await mesh.act(() => deal.get('again').read())).waitingFor?.error).toContain(SECRET)
})

test('an error of greenroom names no hidden field', async () => {
  await using opened = await openPage()
  const { page, valve, log } = opened
  await failureOf(page.entity<typeof games>('game', 'large').run('hide'))
  await failureOf(page.entities('game').count({ where: { other: 1 } }))
  await failureOf(Array.fromAsync(page.entities('game').list({ orderBy: { other: 'asc' } })))
  expect(valve.received()).not.toContain(SECRET)
  expect(log.text()).toContain(SECRET)
})

test('an actor gets every error whole', async () => {
  await expect(mesh.act(() => games.get('one').run(move, 'a package'))).rejects.toThrow(SECRET)
  const declined = mesh.act(() => games.get('one').run(move, 'a toJSON'))
  await expect(declined).rejects.toMatchObject({ cause: { token: SECRET } })
})

test.each([
  ['shows a package', (error: Error) => error.name === 'ValiError', 'a package', { name: 'ValiError' }],
  ['hides an own error', () => false, 'own', { code: 'INTERNAL_ERROR' }],
  ['hides a value that is no error', () => false, 'own value', { code: 'INTERNAL_ERROR' }],
  ['leaves such a value to the default', () => undefined, 'own value', { left: 0 }],
  ['leaves the default', () => undefined, 'own', { name: 'SoldOut' }],
  ['hides when it throws', () => assert.fail(), 'own', { code: 'INTERNAL_ERROR' }],
  ['hides when it is async', (async () => true) as never, 'a package', { code: 'INTERNAL_ERROR' }],
] as const)('showError %s', async (_what, showError, fault, cause) => {
  await using opened = await openPage({ showError })
  expect(await failureOf(ROUTES['an entity'](opened.page, fault))).toMatchObject({ cause })
  const missing = opened.page.portal('north').call('api#missing')
  await expect(missing).rejects.toMatchObject({ cause: { code: 'NOT_EXPOSED' } })
})

test.each(CALLERS)("%s gets only the marked errors in a topic's message", async (_, open) => {
  await using caller = await open()
  await using messages = await caller.page.topic('jobs').subscribe()
  await mesh.act(() => topic('jobs').publish({ hidden: ofPackage(), shown: new SoldOut('no seat is left') }))
  const { value } = await messages.next()
  expect(value).toMatchObject({ hidden: { code: 'INTERNAL_ERROR' }, shown: { message: 'no seat is left' } })
  expect(show(value)).not.toContain(SECRET)
})
