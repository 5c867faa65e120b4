import { afterAll, beforeAll, expect, test } from 'vitest'
import { cancelScope, type Context, expose, NotGranted, type Portal, sleep } from '../../../index.ts'
import { borrowedId } from '../../../rpc/access/loan-ids.ts'
import { lendPortals } from '../../../rpc/access/loans.ts'
import { CALL_BY_ID } from '../../../rpc/caller/portal.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { refusalOf } from '../../features/grants/support/members.ts'
import { eventually } from '../../support/eventually.ts'
import { type InProcessMesh, meshInProcess } from '../../support/mesh-in-process.ts'

let body: (portal: Portal) => Promise<unknown>
let waiting = 0

const use = async (portal: Portal, _data?: unknown): Promise<unknown> => await body(portal)
const double = (n: number): number => 2 * n
const portals = (): string => 'an ordinary function'
function fail(): never {
  throw new RangeError('sold out')
}
async function wait(): Promise<void> {
  waiting += 1
  await sleep(600_000).finally(() => {
    waiting -= 1
  })
}
async function* doubleAll(numbers: AsyncIterable<number>, portal?: Portal): AsyncGenerator<number> {
  for await (const n of numbers) yield (await portal?.run(double, n)) ?? 2 * n
}
async function chat(context: Context<number, number, string>): Promise<string> {
  context.started('hello')
  for await (const n of context.stream()) await context.stream().send(2 * n)
  return 'bye'
}

let mesh: InProcessMesh
let borrower: Portal
let shop: Portal

beforeAll(async () => {
  mesh = await meshInProcess([expose(import.meta, { use, double, portals, fail, wait, doubleAll, chat }, 'loans')], 3)
  borrower = mesh.actors[0]!.portalTo(mesh.actors[1]!)
  shop = mesh.actors[0]!.portalTo(mesh.actors[2]!)
})
afterAll(async () => await mesh[Symbol.asyncDispose]())

test('a lent portal carries values, errors, streams and contexts', async () => {
  body = async (portal) => {
    expect(portal).toMatchObject({ name: shop.name, id: shop.id })
    expect(await portal.run(portals)).toBe('an ordinary function')
    await expect(portal.run(fail)).rejects.toMatchObject({ origin: { id: shop.id }, cause: expect.any(RangeError) })
    expect(await Array.fromAsync(portal.run(doubleAll, ReadableStream.from([1, 2])))).toEqual([2, 4])
    await using context = await portal.openContext(chat)
    await context.stream().send(4)
    context.stream().end()
    return [context.started, await Array.fromAsync(context.stream()), await context.result()]
  }
  expect(await borrower.run(use, shop)).toEqual(['hello', [8], 'bye'])
})

test('a portal can be lent to a stream, with large arguments, with retries, and onwards', async () => {
  body = async (portal) => await Array.fromAsync(portal.run(doubleAll, ReadableStream.from([3]), portal.only(double)))
  expect(await borrower.with({ retry: 'idempotent' }).run(use, shop, new Uint8Array(600_000))).toEqual([6])
})

test('a narrowed portal allows only its functions, and no lent portal controls its actor', async () => {
  body = async (portal) => {
    expect((await refusalOf(portal.with({}).run(fail))).right).toBe('call loans#fail')
    await refusalOf(portal.call('greenroom#call', 'loans#fail', 'me'))
    await refusalOf(portal.cancelActor())
    await refusalOf(portal.drainActor())
    await refusalOf(portal.stats())
    return [await portal.run(double, 2), await portal.describe()]
  }
  const expected = [4, [{ id: 'loans#double', kind: 'value' }]]
  expect(await body(shop.only(double))).toEqual(expected)
  expect(await borrower.run(use, shop.only('loans#double'))).toEqual(expected)
  expect(() => shop.only(double).only('loans#*')).toThrow(NotGranted)
})

test('a loan ends with its call, and cancels what still runs through it', async () => {
  let kept!: Portal
  let running!: Promise<unknown>
  body = async (portal) => {
    kept = portal
    running = portal.run(wait).catch(String)
    await eventually('it waits', () => waiting === 1)
  }
  await borrower.run(use, shop)
  expect(await running).toContain('the call that lent the portal has ended')
  await eventually('it was cancelled', () => waiting === 0)
  await refusalOf(kept.run(double, 1))
})

test("the lender's cancel reaches the actor behind the portal", async () => {
  body = async (portal) => await portal.run(wait)
  await cancelScope(async (scope) => {
    const call = borrower.run(use, shop)
    await eventually('it waits', () => waiting === 1)
    scope.cancel()
    await call
  })
  expect(await eventually('it was cancelled', () => waiting === 0)).toBe(true)
})

test('the lender itself refuses another peer, a built-in and a late call', async () => {
  const life = new CancelScope()
  const [[, token]] = lendPortals([shop], borrower.id, life).at(-1) as [[number, string]]
  const [lender, ...peers] = mesh.actors
  const send = (peer: number, id: string): Promise<unknown> =>
    peers[peer]!.portalTo(lender!)[CALL_BY_ID](borrowedId(id, token), [1])
  expect(await send(0, 'loans#double')).toBe(2)
  await refusalOf(send(1, 'loans#double'))
  await refusalOf(send(0, 'greenroom#kill'))
  life.cancel()
  await refusalOf(send(0, 'loans#double'))
})
