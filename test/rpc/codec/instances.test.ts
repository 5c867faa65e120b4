import { inspect } from 'node:util'
import { runInNewContext } from 'node:vm'
import { describe, expect, test } from 'vitest'
import { expose, type Flow, InvalidArgument, topic, waitForActor } from '../../../index.ts'
import { copyValue, encode } from '../../../rpc/codec/codec.ts'
import { declare, runAndReplay, serve, until } from '../../durable/workflow/support.ts'
import { openService } from '../../features/pages/support.ts'
import { failureOf } from '../../support/failure-of.ts'
import { bookings, echo, keep, rooms } from '../fixtures/bookings.ts'

class Money {
  readonly #cents = 500
  get cents(): number {
    return this.#cents
  }
}
class Euro extends Money {}
class User {
  name = 'ada'
  hash = 'c0ffee'
  toJSON(): object {
    return { name: this.name }
  }
}
class Cart extends Map<string, number> {
  total(): number {
    return this.size
  }
}
class ZonedDate extends Date {
  zone(): string {
    return 'UTC'
  }
}
class Point {
  x = 1
  static origin(): void {}
}

function ban(): never {
  throw Object.assign(new Error('banned'), { expose: true, details: { field: 'by', user: new User() } })
}
const accounts = expose(import.meta, { ban, me: () => new User() }, 'accounts')

test.each([new Money(), new Euro(), new User(), new Cart(), new ZonedDate()])(
  'an instance with methods or accessors is refused, with its path and its class: %o',
  (instance) => {
    const copy = () => copyValue({ items: [instance] }, 'order')
    expect(copy).toThrow(InvalidArgument)
    expect(copy).toThrow(`order.items[0] is an instance of ${instance.constructor.name}`)
  },
)

test('a class with only fields travels, and so does data of another realm', () => {
  class Rows extends Array<number> {}
  const foreign: unknown = runInNewContext('[{ a: [1] }, new Map([[1, new Date(0)]]), Object.create(null)]')
  expect(copyValue([new Point(), Rows.of(1), foreign], 'value')).toEqual([
    { x: 1 },
    [1],
    [{ a: [1] }, new Map([[1, new Date(0)]]), {}],
  ])
})

test('a call, a topic and a state refuse an instance', async () => {
  const { act } = await serve([bookings, rooms])
  await act(async () => {
    const portal = await waitForActor('a')
    const sends = [
      () => portal.run(echo, new Money()),
      () => topic('prices').publish(new Money()),
      () => rooms.get('1').run(keep, new Money()),
    ]
    for (const send of sends)
      expect(await failureOf(Promise.try(send))).toMatchObject({ name: 'InvalidArgument', code: 'INVALID_ARGUMENT' })
    expect(await rooms.get('1').read()).toEqual({ value: null })
  })
})

describe('an error', () => {
  test('reaches a page with its message, and with no field of an instance', async () => {
    const { mesh } = await serve([accounts])
    await using site = await openService(mesh, { authenticate: () => ({ user: 'ada', can: ['call accounts#*'] }) })
    using page = await site.join('ada')
    const portal = page.portal('a')
    const error = await failureOf(portal.call('accounts#ban'))
    expect(error).toMatchObject({ cause: { message: 'banned', details: { field: 'by' } } })
    expect(inspect([error, await failureOf(portal.call('accounts#me'))], { depth: null })).not.toContain('c0ffee')
  })

  test("arrives with a refusal in an instance's place, and with the data beside it", () => {
    const error = Object.assign(new RangeError('no'), { code: 'NO', details: { field: 'by', user: new User() } })
    const arrived = copyValue(error, 'error')
    expect(arrived).toMatchObject({ code: 'NO', details: { field: 'by', user: expect.any(InvalidArgument) } })
    expect(Buffer.from(encode(error)).includes('c0ffee')).toBe(false)
  })

  test('leaves out settings that hold a client', () => {
    const client = Object.assign(new Money(), { onClose() {} })
    const error = Object.assign(new Error('no'), { config: { token: 'secret', client } })
    expect(copyValue(error, 'error')).not.toHaveProperty('config')
  })

  test('has the text of a cause that is an instance', () => {
    expect(copyValue(new Error('no', { cause: new User() }), 'error').cause).toBe('{"name":"ada"}')
  })
})

describe('a workflow', () => {
  const child = declare('child', (_flow, _value: unknown) => {})
  const WAYS: Record<string, (flow: Flow, value: unknown) => unknown> = {
    show: (flow, value) => flow.show(value as never),
    call: (flow, value) => flow.call('child', child, value),
    start: (flow, value) => flow.nursery('all', (nursery) => void nursery.start('child', child, value)),
    restart: (flow, value) => flow.restart(value),
    // The model makes the whole result a copy.
    result: (_flow, value) => [value, new User()],
  }

  test.each(Object.keys(WAYS))(
    'is stuck if an instance leaves by %s, runs no catch, and goes on with corrected code',
    async (way) => {
      const ran: string[] = []
      const version = (amount: () => unknown) =>
        declare('order', async (flow, isRestarted?: unknown) => {
          if (isRestarted !== undefined) return undefined
          await flow.step('charge', () => ran.push('charge'))
          try {
            return await WAYS[way]!(flow, { amount: amount() })
          } catch {
            return ran.push('refund')
          }
        })
      const order = version(() => new Money())
      const { act, replicas, mesh } = await serve([order, child])
      await act(() => order.get('1').start())
      const state = await act(() => until(order.get('1'), 'stuck'))
      expect(state).toMatchObject({ problem: expect.stringMatching(/amount is an instance of Money/) })
      await replicas[0]!.leave()
      await mesh.startActor('b', { modules: [version(() => 500), child] })
      await act(() => until(order.get('1'), 'done'))
      expect(ran).toEqual(['charge'])
    },
  )

  test('gives a child its arguments as they were at the call', async () => {
    const mirror = declare('mirror', (_flow, value: { n: number }) => value.n)
    const parent = declare('parent', async (flow) => {
      const value = { n: 1 }
      const answer = flow.call('child', mirror, value)
      value.n = 2
      return await answer
    })
    const { act } = await serve([parent, mirror])
    await act(() => parent.get('1').start())
    expect(await act(() => parent.get('1').result())).toBe(1)
  })

  test("keeps a step's instances by the rule of steps", async () => {
    const results = await runAndReplay(async (flow) => {
      const { price, at } = await flow.step('load', () => ({ price: new Money(), at: new ZonedDate(7) }))
      const fail = () =>
        Promise.reject(Object.assign(new Error('no'), { errors: [new Cart([['a', 1]])], price: new Euro() }))
      const error = await flow
        .step('fail', fail, { attempts: 1 })
        .catch((thrown: { errors: Cart[]; price: Money }) => thrown)
      return [price.cents, at.getTime(), error.errors[0]!.get('a'), error.price.cents]
    })
    expect(results).toEqual([0, 1].map(() => [500, 7, 1, 500]))
  })

  test("refuses a step's instance or iterator in a later step's message, and takes its data", async () => {
    const [outcomes] = await runAndReplay(async (flow) => {
      const loaded = await flow.step('load', () => ({ price: new Money(), user: new User(), rows: [1].values() }))
      const { price, user, rows } = loaded
      const point = await flow.step('locate', () => new Point())
      const publish = (message: unknown) =>
        topic('orders')
          .publish({ message })
          .then(() => 'sent', String)
      return await flow.step('tell', () =>
        Promise.all([price, user, rows, price.cents, user.toJSON(), point].map(publish)),
      )
    })
    const refusal = expect.stringMatching(/message is from the step 'load'.*pass plain data/) as string
    expect(outcomes).toEqual([refusal, refusal, refusal, 'sent', 'sent', 'sent'])
  })

  test("stores nothing that a client's settings in a step's error keep behind getters", async () => {
    class Settings {
      readonly #headers = { authorization: 'Bearer c0ffee' }
      get headers(): object {
        return this.#headers
      }
    }
    const results = await runAndReplay(async (flow) => {
      const fail = () => Promise.reject(Object.assign(new Error('no'), { options: new Settings() }))
      const error = await flow.step('fail', fail, { attempts: 1 }).catch((thrown: { options: Settings }) => thrown)
      return [error.options.headers]
    })
    expect(results).toEqual([[undefined], [undefined]])
  })

  const ITERABLES: Record<string, () => unknown> = {
    iterator: () => [1, 2].values().filter(Boolean),
    generator: function* () {
      yield 1
    },
    'async generator': async function* () {
      yield await Promise.resolve(1)
    },
    'plain iterable': () => ({ [Symbol.iterator]: () => [1].values() }),
    stream: () => ReadableStream.from([1]),
  }

  test("never reads a step's iterable as empty", async () => {
    const results = await runAndReplay(async (flow) => {
      const outcomes: string[] = []
      for (const [name, make] of Object.entries(ITERABLES)) {
        const top = await flow.step(name, make)
        const inner = await flow.step(`inner ${name}`, () => ({ rows: make() }))
        for (const read of [() => Array.fromAsync(top as []), () => Array.fromAsync(inner.rows as [])])
          outcomes.push(await Promise.try(read).then(String, (error: InvalidArgument) => error.code))
      }
      return [...new Set(outcomes)]
    })
    expect(results).toEqual([['INVALID_ARGUMENT'], ['INVALID_ARGUMENT']])
  })

  test("fails if it returns a step's iterable, unless that has data of its own", async () => {
    const makers = { ...ITERABLES, page: () => ({ data: [1], [Symbol.iterator]: () => [1].values() }) }
    const list = declare('list', (flow) => flow.step('find', makers[flow.key as 'page']))
    const { act } = await serve([list])
    for (const key of Object.keys(ITERABLES)) {
      await act(() => list.get(key).start())
      await expect(act(() => list.get(key).result())).rejects.toThrow("the step 'find'")
    }
    await act(() => list.get('page').start())
    expect(await act(() => list.get('page').result())).toEqual({ data: [1] })
  })
})
