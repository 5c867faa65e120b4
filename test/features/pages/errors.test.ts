// An unforeseen error stays on the server.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { DatabaseSync } from 'node:sqlite'
import { inspect } from 'node:util'
import * as v from 'valibot'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { entity, expose, type Self, waitForActor, workflow } from '../../../index.ts'
import { openTestMesh, type TestMesh } from '../../../testing/index.ts'
import { joinMesh, type WebMesh } from '../../../web/index.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { failureOf } from '../../support/failure-of.ts'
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

const UNFORESEEN = {
  'an assertion': () => caught(() => assert.equal(SECRET, 'a two')),
  'a package': ofPackage,
  'a package that trims its stack': () => caught(() => z.record(z.string(), z.number()).parse({ [SECRET]: '' })),
  'a plain object': () => ({ message: 'duplicate key', details: SECRET }),
  'a plain cause': () => new Error('the move has failed', { cause: { message: SECRET } }),
  'a file': () => caught(() => readFileSync(`/${SECRET}`)),
  'JSON.parse': () => caught(() => JSON.parse(SECRET)),
  'a database': () => {
    using database = new DatabaseSync(':memory:')
    return caught(() => database.exec(`select ${SECRET}`))
  },
  'a cause': () => new Error('the move has failed', { cause: ofPackage() }),
  'a quoted cause': () => new Error(`the move has failed: ${ofPackage().message}`, { cause: ofPackage() }),
  'a property': () => Object.assign(new Error('the move has failed'), { details: [{ error: ofPackage() }] }),
  'one of several': () => new AggregateError([new Error('mine'), ofPackage()]),
  'a suppressed error': () => new SuppressedError(new Error('mine'), ofPackage()),
}
type Fault = keyof typeof UNFORESEEN | 'own' | 'own value' | 'bug'

class SoldOut extends Error {
  override name = 'SoldOut'
  left = 0
}

function fail(fault: Fault): never {
  if (fault === 'bug') throw new TypeError('seats is not a function')
  if (fault === 'own value') throw { reason: 'full' }
  throw fault === 'own' ? new SoldOut('no seat is left') : UNFORESEEN[fault]()
}
async function* failLater(fault: Fault): AsyncGenerator<number> {
  yield 1
  fail(fault)
}
async function passOn(fault: Fault): Promise<void> {
  await (await waitForActor('south')).run(fail, fault)
}
const api = expose(import.meta, { fail, failLater, passOn }, 'api')

const move = (_self: Self<string>, fault: Fault): never => fail(fault)
const relay = async (_self: Self<string>, fault: Fault): Promise<void> => await games.get('inner').run(move, fault)
const hide = (self: Self<string>): void => {
  self.state = 'no number'
}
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

let mesh: TestMesh, expectNothingLeft: () => Promise<void>

beforeAll(async () => {
  expectNothingLeft = watchLeftovers()
  mesh = await openTestMesh({ logLevel: 'warn' })
  for (const name of ['north', 'south']) await mesh.startActor(name, { modules: [api, games, deal] })
})
afterAll(async () => {
  await mesh[Symbol.asyncDispose]()
  await expectNothingLeft()
})

async function openPage(options: Parameters<typeof openService>[1] = {}) {
  const stack = new AsyncDisposableStack()
  const log = stack.use(captureLog())
  const authenticate = () => ({ user: 'eve', can: ['call api#*', 'call game#*', 'call deal#*'] })
  const service = stack.use(await openService(mesh, { authenticate, ...options }))
  const valve = stack.use(await openValve(service.port))
  const page = stack.use(await joinMesh({ url: valve.url }))
  return Object.assign(stack, { log, valve, page })
}

const ROUTES = {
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
describe.each(Object.entries(ROUTES))('from %s', (_route, request) => {
  test('an error of a package or of Node reaches the log, and the page gets only its id', async () => {
    await using opened = await openPage()
    const { page, valve, log } = opened
    for (const fault of Object.keys(UNFORESEEN) as Fault[]) {
      const text = inspect(await failureOf(request(page, fault)), { depth: 20 })
      expect({ fault, text }).toEqual({ fault, text: expect.stringContaining('INTERNAL_ERROR') })
      // A run stores a plain object without an id, so its key serves as one.
      const [, id = JSON.stringify(fault)] = /under the id (\w+)/.exec(text) ?? []
      expect(log.text().slice(log.text().indexOf(id))).toContain(SECRET)
    }
    expect(valve.received()).not.toContain(SECRET)
  })

  test("the application's own error reaches the page", async () => {
    await using opened = await openPage()
    const text = inspect(await failureOf(request(opened.page, 'own')), { depth: 20 })
    expect(text).toMatch(/SoldOut: no seat is left[^]*left: 0/)
    expect(text).not.toContain('INTERNAL_ERROR')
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

test("a bug in the application's own code is shown, and logged", async () => {
  await using opened = await openPage()
  await expect(ROUTES['an entity'](opened.page, 'bug')).rejects.toThrow('seats is not a function')
  expect(opened.log.text()).toContain('seats is not a function')
})

test('an actor gets every error whole', async () => {
  await expect(mesh.act(() => games.get('one').run(move, 'a package'))).rejects.toThrow(SECRET)
})

test.each([
  ['shows a package', (error: Error) => error.name === 'ValiError', 'a package', { name: 'ValiError' }],
  ['hides an own error', () => false, 'own', { code: 'INTERNAL_ERROR' }],
  ['hides a value that is no error', () => false, 'own value', { code: 'INTERNAL_ERROR' }],
  ['leaves such a value to the default', () => undefined, 'own value', { reason: 'full' }],
  ['leaves the default', () => undefined, 'own', { name: 'SoldOut' }],
  ['hides when it throws', () => assert.fail(), 'own', { code: 'INTERNAL_ERROR' }],
  ['hides when it is async', (async () => true) as never, 'a package', { code: 'INTERNAL_ERROR' }],
] as const)('showError %s', async (_what, showError, fault, cause) => {
  await using opened = await openPage({ showError })
  expect(await failureOf(ROUTES['an entity'](opened.page, fault))).toMatchObject({ cause })
  const missing = opened.page.portal('north').call('api#missing')
  await expect(missing).rejects.toMatchObject({ cause: { code: 'NOT_EXPOSED' } })
})
