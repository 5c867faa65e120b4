// Arguments that are declared with a Standard Schema.
import * as v from 'valibot'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { z } from 'zod'
import { type Context, entity, expose, type Self, workflow } from '../../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { openService } from '../../features/pages/support.ts'
import { failureOf } from '../../support/failure-of.ts'

interface Order {
  cups: number
}

let ran: unknown[][] = []
const record = (...args: unknown[]): void => void ran.push(args)

const LIBRARIES = {
  zod: [z.string().trim(), z.object({ cups: z.number().max(9) })],
  valibot: [v.pipe(v.string(), v.trim()), v.object({ cups: v.pipe(v.number(), v.maxValue(9)) })],
  'async-zod': [z.string().trim(), z.object({ cups: z.number().refine(async (cups) => cups <= 9) })],
} as const

describe.each(Object.entries(LIBRARIES))('with %s', (library, schemas) => {
  const plain = (name: string, order: Order): void => record(name, order)
  async function* stream(name: string, order: Order): AsyncGenerator<void> {
    yield record(name, order)
  }
  async function talk(context: Context, name: string, order: Order): Promise<void> {
    context.started(record(name, order))
  }
  const add = (_self: Self<number>, name: string, order: Order): void => record(name, order)
  const args = { plain: schemas, stream: schemas, talk: schemas }
  const api = expose(import.meta, { plain, stream, talk, alias: plain }, `api-${library}`, { args })
  const options = { initial: () => 0, allow: () => true, args: { add: schemas } }
  const carts = entity(import.meta, `cart-${library}`, { add }, options)
  const orders = workflow(
    import.meta,
    `order-${library}`,
    async (flow, name: string, order: Order) => await flow.step('record', () => record(name, order)),
    { args: schemas },
  )

  let mesh: TestMesh, shop: TestActor
  beforeAll(async () => {
    mesh = await openTestMesh()
    shop = await mesh.startActor('shop', { modules: [api, carts, orders] })
  })
  afterAll(async () => await mesh[Symbol.asyncDispose]())
  beforeEach(() => {
    ran = []
  })

  const CALLS: Record<string, (...args: [string, Order]) => Promise<unknown>> = {
    'a function': (...given) => shop.portal.run(plain, ...given),
    'a function under another name': (...given) => shop.portal.call(`api-${library}#alias`, ...given),
    'a stream': (...given) => Array.fromAsync(shop.portal.run(stream, ...given)),
    'a context': async (...given) => await (await shop.portal.openContext(talk, ...given))[Symbol.asyncDispose](),
    'an entity': (...given) => carts.get('ada').run(add, ...given),
    'an entity, from a page': async (...given) => {
      await using service = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call *'] }) })
      using page = await service.join('ada')
      await page.entity<typeof carts>(`cart-${library}`, 'ada').run('add', ...given)
    },
    'a workflow': async (...given) => {
      await orders.get('ada').start(...given)
      await orders.get('ada').result()
    },
  }

  test.each(Object.entries(CALLS))('%s runs only with valid arguments, and gets their outputs', async (_what, call) => {
    const refusalOf = (...given: unknown[]) => failureOf(mesh.act(() => call(...(given as [string, Order]))))
    expect(await refusalOf('ada', { cups: 10 })).toMatchObject({
      message: expect.stringContaining('argument 2'),
      cause: { code: 'INVALID_ARGUMENT', argument: 2, issues: [{ path: ['cups'] }] },
    })
    expect(await refusalOf(7, { cups: 1 })).toMatchObject({ cause: { argument: 1 } })
    expect(await refusalOf('ada')).toMatchObject({ cause: { argument: 2 } })
    expect(await refusalOf('ada', { cups: 1 }, 'more')).toMatchObject({ cause: { argument: 3 } })
    expect(ran).toEqual([])
    await mesh.act(() => call(' ada ', { cups: 1, isAdmin: true } as Order))
    expect(ran).toEqual([['ada', { cups: 1 }]])
  })
})

test('a wrong declaration is refused, with its cure', () => {
  const hi = (_name: string): void => {}
  const declare = (args: object) => () => expose(import.meta, { hi }, 'wrong', { args })
  expect(declare({ ho: [] })).toThrow('use one of hi')
  expect(declare({ hi: z.string() })).toThrow('args.hi must be a list')
  expect(declare({ hi: [String] })).toThrow('args.hi[0] must be a Standard Schema')
  expect(() => expose(import.meta, { hi }, { args: {} } as never)).toThrow('options fourth')
  // @ts-expect-error The argument is a string.
  expect(() => expose(import.meta, { hi }, 'typed', { args: { hi: [z.number()] } })).not.toThrow()
})

test('an async schema that rejects fails its call, and leaves no unhandled rejection', async () => {
  const fail = (): never => {
    throw new Error('the database is down')
  }
  const reject = async (): Promise<never> => fail()
  const args = {
    refined: [z.string().refine(reject), z.string()],
    transformed: [z.string().transform(() => reject()), z.string()],
    beforeThrow: [v.pipeAsync(v.string(), v.checkAsync(reject)), v.pipe(v.string(), v.check(fail))],
  }
  const jobs = Object.entries(args).map(([name, schemas]) =>
    workflow(import.meta, name, (_flow, a: string, b: string) => a + b, { args: schemas as never }),
  )
  await using mesh = await openTestMesh({ logLevel: 'silent' })
  await mesh.startActor('checker', { modules: jobs })
  // vitest fails on an unhandled rejection.
  for (const job of jobs) await expect(mesh.act(() => job.get('1').start('a', 'b'))).rejects.toThrow('database')
})
