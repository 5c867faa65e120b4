import { EventEmitter } from 'node:events'
import { Agent } from 'node:http'
import { Socket } from 'node:net'
import { Readable } from 'node:stream'
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { encodeValue, type OperationEntry } from '../../../durable/workflow/format/journal.ts'
import { decodeWithoutClients } from '../../../durable/workflow/format/old-clients.ts'
import type { Outcome } from '../../../durable/workflow/format/run.ts'
import { encodeOutcome, restoreExtras } from '../../../durable/workflow/format/step-result.ts'
import { checkWhole, toSend } from '../../../durable/workflow/format/to-send.ts'
import { InvalidArgument, LimitExceeded, registerError } from '../../../index.ts'
import { sourceOf } from '../../../node/errors/error-source.ts'
import { copyValue, decode } from '../../../rpc/codec/codec.ts'
import { declare, range, serve, until } from './support.ts'

const LACK = /step 'ask'.*inside the step/
const BIG = 'x'.repeat(1_100_000)

const encoded = (outcome: Outcome) => Buffer.from(encodeOutcome(outcome, (form) => encodeValue(form, 'it')))
function stored<T>(value: T): T {
  const entry = decode(encoded({ value })) as OperationEntry
  restoreExtras(entry.extras ?? [], 'ask', entry.value)
  return entry.value as T
}
function fail(): never {
  throw new Error('no')
}
function revoked() {
  const { proxy, revoke } = Proxy.revocable({}, {})
  revoke()
  return proxy
}

class Answer {
  turns = ['an invoice']
  get text() {
    return this.turns.at(-1)
  }
  get output() {
    return fail()
  }
  get later() {
    return Promise.reject(new Error('no'))
  }
  get next() {
    return new Answer()
  }
  shout() {
    return this.text?.toUpperCase()
  }
}

class Box<T> {
  readonly #content: T
  constructor(content: T) {
    this.#content = content
  }
  get content() {
    return this.#content
  }
  get label() {
    return 'a box'
  }
  toJSON() {
    return this.#content
  }
  toString() {
    return String(this.#content)
  }
}

test.each<[string, () => unknown]>([
  ['a function', () => fail],
  ['symbols', () => [Symbol('a'), { a: Symbol('a') }, Object(Symbol('a'))]],
  ['a socket', () => new Socket()],
  ['streams', () => ({ node: Readable.from([]), web: [new ReadableStream()], items: [1].values() })],
  ['promises', () => ({ one: Promise.reject(new Error('no')), list: [Promise.resolve()] })],
  ['getters', () => new Answer()],
  ['conversions that throw', () => ({ toJSON: fail, toString: fail, constructor: fail })],
  [
    'proxies',
    () => ({ one: revoked(), list: [revoked(), new Proxy({ a: 1 }, { get: fail }), new Proxy({}, { ownKeys: fail })] }),
  ],
  ['collections', () => [new Map([[fail, new Answer()]]), new Set([fail]), new WeakMap()]],
  ['shared memory', () => new Uint8Array(new SharedArrayBuffer(8))],
  ['too many holes', () => ({ list: Object.assign([], { length: 2_000_000 }) })],
  ['a response', () => new Response('text')],
])(
  'a result with %s is safe to await, log, spread and stringify, and is sent unless it has lost members',
  async (what, make) => {
    const value = await Promise.resolve(stored(make()))
    expect(() => [inspect(value), { ...(value as object) }, JSON.stringify(value)]).not.toThrow()
    const isSent = ['a function', 'promises', 'conversions that throw', 'proxies', 'too many holes'].includes(what)
    const outcome = await Promise.try(copyValue, value, 'it').then(() => 'sent', String)
    expect(outcome).toMatch(isSent ? /^sent$/ : /is from the step 'ask'/)
  },
)

test("a getter's value is there, or reading it names the step and the cure", () => {
  const answer = stored(new Map([[1, [new Answer()]]])).get(1)![0]!
  expect([answer.text, answer.next.text]).toEqual(['an invoice', 'an invoice'])
  expect(() => answer.output).toThrow(LACK)
  expect(() => answer.later).toThrow(LACK)
  expect(() => answer.shout()).toThrow(LACK)
  expect(() => answer.next.next.next.text).toThrow(LACK)
  expect(stored(Object.assign(new Error('no'), { answer: new Answer() })).answer.text).toBe('an invoice')
  expect(stored({ answer }).answer.text).toBe('an invoice')
  expect(Object.assign(answer, { output: 1 })).toEqual({ turns: ['an invoice'], output: 1 })
})

test('a getter runs once, and its effect does not change the stored data', () => {
  class Queue {
    items = [1, 2]
    get first() {
      return this.items.shift()
    }
  }
  let reads = 0
  const { queue, count } = stored({
    queue: new Queue(),
    get count() {
      return ++reads
    },
  })
  expect([queue.items, queue.first, queue.first, count, reads]).toEqual([[1, 2], 1, 1, 1, 1])
})

test('cycles, private fields, conversions, headers and URLs are kept', () => {
  const ring = { fail, all: [] as unknown[] }
  ring.all.push(ring)
  const copy = stored(ring)
  expect(copy.all[0]).toBe(copy)
  const price = stored(new Box('1.50'))
  expect([price.content, String(price), Number(price)]).toEqual(['1.50', '1.50', 1.5])
  expect(JSON.stringify(stored([price, new Box({ a: 1 })]))).toBe('["1.50",{"a":1}]')
  const response = stored(new Response(null, { status: 201, headers: { etag: 'a' } }))
  expect([response.ok, response.status, response.headers.get('ETag'), ...response.headers]).toEqual([
    true,
    201,
    'a',
    ['etag', 'a'],
  ])
  expect(() => response.json()).toThrow(LACK)
  const { url, query } = stored({ url: new URL('file:///a'), query: new URLSearchParams('a=1') })
  expect([url.pathname, query.get('a'), String(query)]).toEqual(['/a', '1', 'a=1'])
})

test('what a call can send keeps its stored form', () => {
  const row = { at: new Date(0), bytes: Buffer.of(1), config: { apiKey: 'mine' } }
  for (const value of [undefined, row, [row, row], /a/.exec('a'), new Set([row]), new Error('a', { cause: row })])
    expect(encoded({ value })).toEqual(encodeValue({ value }, 'it'))
  const value = { answer: new Answer(), box: new Box(1), _row: row }
  expect((decode(encoded({ value })) as OperationEntry).value).toStrictEqual({
    answer: { turns: ['an invoice'] },
    box: {},
    _row: row,
  })
})

test('extras keep their stored format', () => {
  expect((decode(encoded({ value: { fail, id: Symbol('a'), box: new Box(1) } })) as OperationEntry).extras).toEqual([
    ['lack', [{ box: {} }], ['id'], 'it is a symbol'],
    ['method', [{ box: {} }], ['fail'], true],
    ['getter', [{}], ['content'], 1],
    ['getter', [{}], ['label'], 'a box'],
    ['conversion', [{}], ['toJSON'], 1],
    ['conversion', [{}], ['toString'], '1'],
  ])
})

test('a result and an error keep their data without the credentials of their client', () => {
  class Client {
    apiKey = 'hunter2'
  }
  const config = { headers: { 'x-key': 'hunter2' }, validate: fail }
  const response = { status: 402, config, pool: Object.assign(new Agent(), { key: 'hunter2' }) }
  Object.defineProperty(response, 'password', { value: 'hunter2' })
  const cause = Object.assign(new Error('declined'), { response, config })
  const error = Object.assign(new Error('unpaid'), { cause })
  expect(encoded({ value: [response, error, new Box(new Client())] }).includes('hunter2')).toBe(false)
  expect(() => stored(response).config).toThrow(LACK)
  expect(stored(error).cause.response.status).toBe(402)
  expect(stored(cause).config).toEqual({})
  expect(() => stored(cause).config.headers).toThrow(LACK)
})

/** No name in it tells that it is a client, or that it has a secret. */
class Shop {
  where = { line: 'hunter2' }
  ask() {}
}
class ConnectedShop extends Shop {
  lines = new EventEmitter().on('end', fail)
}
class ManagedShop extends Shop {
  tables = { owner: this, onChange: fail }
}
const shop = new Shop()

class Row {
  values = { id: 1, tags: ['a'], hash: 'hidden' }
  get id() {
    return this.values.id
  }
  get tags() {
    return this.values.tags
  }
  get labels() {
    return this.tags.map((tag) => `#${tag}`)
  }
  get home() {
    return shop
  }
}
class Model extends Row {
  mine = new Shop()
  get where() {
    return shop.where
  }
  toJSON() {
    return { id: this.id, tags: [...this.tags], kind: 'row' }
  }
}

test.each<[string, () => unknown]>([
  ['a getter', () => new Row()],
  ['a getter of a list', () => Object.create({ all: [{ shop }] })],
  ["a model's field and getters", () => new Model()],
  ["an object's field", () => Object.assign(new Answer(), { home: Object.assign(new Shop(), { fail }) })],
  ["an error's field", () => Object.assign(new Error('no'), { home: new ConnectedShop(), row: new Row() })],
  ['the result itself', () => [new ConnectedShop(), new ManagedShop()]],
  ['a request', () => new Request('http://shop.invalid', { headers: { line: 'hunter2' } })],
])('a client is not stored, whatever its names: in %s', (_, make) => {
  expect(encoded({ value: make() }).includes('hunter2')).toBe(false)
})

test('a model keeps its data in the run, and only its JSON leaves, with the changes of the workflow', () => {
  const model = stored(new Model())
  expect([model.id, model.labels, model.values.hash]).toEqual([1, ['#a'], 'hidden'])
  expect(() => model.home).toThrow(LACK)
  expect(toSend(new Map([[1, [model]]]))).toEqual(new Map([[1, [{ id: 1, tags: ['a'], kind: 'row' }]]]))
  Object.assign(model, { id: 2, note: 'new' }).tags.push('b')
  const changed = { id: 2, tags: ['a', 'b'], kind: 'row', note: 'new' }
  expect([toSend(model), JSON.parse(JSON.stringify(model)), toSend(stored(model))]).toEqual([changed, changed, changed])
})

test("an object with methods is data if a model's JSON has it", () => {
  class Price {
    cents = 5
    add() {}
  }
  const order = Object.create({ toJSON: () => ({ price: new Price() }) }) as object
  expect(toSend(stored(order))).toEqual({ price: { cents: 5 } })
})

test('a simple object with methods is data behind a getter too, unless a field looks secret', () => {
  class Address {
    city = 'Bonn'
    label() {}
  }
  const behindGetter = (home: object): unknown => toSend(stored(Object.create({ home }) as object))
  expect(behindGetter(new Address())).toEqual({ home: { city: 'Bonn' } })
  for (const secret of [{ password: 'hunter2' }, { line: 'postgres://shop:hunter2@db/shop' }])
    expect(() => behindGetter(Object.assign(new Address(), secret))).toThrow(LACK)
})

class User {
  name = 'ada'
  hash = 'hunter2'
  toJSON() {
    return { name: this.name }
  }
}
const sent = <T>(value: T) => decode(encodeValue(toSend(value), 'it')) as T
const errorWith = (fields: object) => Object.assign(new Error('no'), fields)

test.each(['[hidden]', 5, null, undefined, new Date(0), new Set([1])])(
  'an object whose JSON is %s leaves as that',
  (json) => {
    const token = Object.assign(Object.create({ toJSON: () => json }) as object, { text: 'hunter2' })
    expect([sent(stored({ token })), stored(token).text]).toEqual([{ token: json }, 'hunter2'])
  },
)

test.each<[string, (user: object) => Error]>([
  ['a field', (user) => errorWith({ user })],
  ['a field with an internal name', (user) => errorWith({ request: { user } })],
  ['its cause', (user) => new Error('no', { cause: user })],
  ["its cause's field", (user) => new Error('no', { cause: errorWith({ user }) })],
  ['a deep cause', (user) => range(6).reduce((cause) => new Error('no', { cause }), errorWith({ user }))],
  ['its errors', (user) => new AggregateError([errorWith({ user, fail }), { user }])],
  ['its errors by name', (user) => errorWith({ errors: { name: errorWith({ user }) } })],
])('an error leaves with only the JSON of a model in %s', (_, make) => {
  const shown = (error: Error) => inspect(sent(error), { depth: null })
  for (const error of [stored(make(new User())), make(stored(new User()))]) {
    expect(shown(error)).toBe(shown(make({ name: 'ada' })))
    expect(inspect(error, { depth: null })).toContain('hunter2')
  }
})

test('an error leaves with only the JSON of a model in an item with methods', () => {
  const make = (user: object) => errorWith({ errors: [Object.assign(new Cart(), { user })] })
  const item = { lines: [{ cents: 5 }], user: { name: 'ada' } }
  expect(sent(stored(make(new User())))).toHaveProperty('errors', [item])
  expect(sent(make(stored(new User())))).toHaveProperty('errors', [JSON.stringify(item)])
})

test('an error with a model keeps its class, its code and its source', () => {
  class Banned extends Error {
    code = 'BANNED'
    user = new User()
  }
  registerError(Banned)
  const error = sent(stored(new Banned('no')))
  expect([error instanceof Banned, error.code, error.user, sourceOf(error)]).toEqual([
    true,
    'BANNED',
    { name: 'ada' },
    'app',
  ])
})

test('a model whose JSON has found no room does not leave with its fields', () => {
  const user = Object.assign(new User(), { name: BIG.slice(0, 600_000) })
  user.toJSON = () => ({ name: user.name.toUpperCase() })
  Object.defineProperty(user, 'toJSON', { enumerable: false })
  expect((decode(encoded({ value: user })) as OperationEntry).extras![0]!.slice(2)).toEqual([
    [],
    'the result would be too large',
  ])
  expect(() => toSend(stored(user))).toThrow(LACK)
  expect(toSend(stored(user), 'run').hash).toBe('hunter2')
  expect(sent(stored(errorWith({ user })))).toHaveProperty('user', expect.any(InvalidArgument))
})

class Cart {
  lines = [{ cents: 5 }]
  add() {}
}

test.each<[string, () => object]>([
  ['behind a getter', () => Object.create({ cart: new Cart() })],
  ['in a list behind a getter', () => Object.create({ cart: [new Cart()] })],
  ["in an object's field", () => Object.assign(new Cart(), { cart: Object.assign(new Cart(), { fail }) })],
])('a result cannot leave without data that looks like a client: %s', (_, make) => {
  expect(encoded({ value: make() }).includes('it has methods and no toJSON, and so may be a client with secrets')).toBe(
    true,
  )
  const order = stored(make())
  for (const to of ['caller', 'run'] as const) expect(() => toSend([order], to)).toThrow(LACK)
  expect(inspect(toSend(order, 'operator'), { depth: null })).toMatch(LACK)
  expect(toSend(Object.assign(order, { cart: 1 })).cart).toBe(1)
})

test('a model whose JSON looks like a client does not leave with its fields', () => {
  expect(() => toSend(stored({ hash: 'hunter2', toJSON: () => new Cart() }))).toThrow(LACK)
})

test('a response that is a stream keeps its data, without its request', () => {
  const data = { statusCode: 201, headers: { etag: 'a' }, body: 'https://shop.invalid/1' }
  const request = { url: 'https://shop.invalid/hunter2', via: shop, toJSON: () => shop.where }
  const response = Object.assign(new Readable(), data, request)
  const error = Object.defineProperty(new Error('no'), 'response', { value: response })
  expect(encoded({ value: [response, error] }).includes('hunter2')).toBe(false)
  expect([sent(stored(response)), sent(Reflect.get(stored(error), 'response'))]).toEqual([data, data])
  expect(() => stored(response).url).toThrow(LACK)
  const large = stored(Object.assign(response, { body: BIG }))
  expect(() => toSend(large)).toThrow(LACK)
})

test('a run fails with the cure if its result lacks data', async () => {
  const job = declare('load-order', (flow) => flow.step('ask', () => Object.create({ cart: new Cart() }) as object))
  const { act } = await serve([job])
  await act(() => job.get('1').start())
  await expect(act(() => job.get('1').result())).rejects.toThrow(/step 'ask'.*'cart'.*inside the step/)
})

test("a child and the next round get a model's own fields, and not its JSON", () => {
  const booking = Object.assign(Object.create({ toJSON: () => ({ at: 'text' }) }) as object, { at: new Date(0) })
  expect([toSend(stored(booking), 'run'), toSend(stored(booking))]).toEqual([{ at: new Date(0) }, { at: 'text' }])
})

class Decimal {
  digits = [1, 50]
  toString() {
    return this.digits.join('.')
  }
}

test.each<[string, () => unknown]>([
  ['a text', () => new Decimal()],
  ['a text as JSON', () => Object.assign(Object.create({ toJSON: () => '1.50' }) as object, { cents: 150 })],
  ['a text inside its JSON', () => Object.assign(new Decimal(), { toJSON: () => ({ $decimal: '1.50' }) })],
  ['private fields', () => new Box(1)],
])('another run cannot get an object that stands for %s', (_, make) => {
  for (const total of [make(), stored(make())])
    expect(() => checkWhole([1, { lines: [{ total }] }], 'it')).toThrow(/args\[1\]\.lines\[0\]\.total .*String/)
  for (const holder of [new Map([[make(), 1]]), stored(Object.create({ total: make() }) as object)])
    expect(() => checkWhole([holder], 'it')).toThrow(InvalidArgument)
})

test("another run can get a step's models, dates, bytes, URLs and errors", () => {
  const args = [new Date(), Buffer.of(1), new URL('file:///a'), new Error('no'), { valueOf: 1 }]
  expect(() => checkWhole([...args, ...stored([new User(), new Cart(), ...args]), {}, null], 'it')).not.toThrow()
})

test.each(['child', 'restart'])('a run fails before its %s gets a Decimal', async (key) => {
  const got: unknown[] = []
  const echo = declare('echo', (_flow, total: Decimal) => got.push(total))
  const job = declare('job', async (flow, given?: Decimal) => {
    if (given !== undefined) return got.push(given)
    const total = await flow.step('ask', () => new Decimal())
    return await (key === 'child' ? flow.call('echo', echo, total) : flow.restart(total))
  })
  const { act } = await serve([job, echo])
  await act(() => job.get(key).start())
  await expect(act(() => job.get(key).result())).rejects.toThrow(/args\[0\] .*String/)
  expect(got).toEqual([])
})

test('a model leaves as its JSON also if no step has returned it, or if it is a list', () => {
  class Names extends Array<{ name: string; hash: string }> {
    toJSON() {
      return Array.from(this, ({ name }) => name)
    }
  }
  const names = Names.of({ name: 'ada', hash: 'hunter2' })
  expect(sent([new User(), names, stored(names)])).toEqual([{ name: 'ada' }, ['ada'], ['ada']])
})

test("a user does not get the fields that an error's toJSON hides, and other callers do", () => {
  class Denied extends Error {
    code = 'DENIED'
    reason = 'late'
    line = 'hunter2'
    toJSON() {
      return { error: { reason: this.reason }, from: 'a setting' }
    }
  }
  expect(encoded({ error: new Denied('no') }).includes('a setting')).toBe(false)
  for (const error of [new Denied('no'), stored(new Denied('no'))]) {
    expect(Object.values(toSend(error, 'user'))).toEqual(['DENIED', 'late'])
    expect([toSend(error, 'user').message, sent(error).line]).toEqual(['no', 'hunter2'])
  }
})

test("a caller gets an error's response, and an error in place of each part that was not read", () => {
  expect(sent(stored(errorWith({ response: { status: 402, fail } })))).toHaveProperty('response', { status: 402 })
  const { response, events, answer } = sent(
    stored({ response: new Response('text'), events: new EventEmitter().on('end', fail), answer: new Answer() }),
  )
  const parts = [response.body, response.headers, events, answer.later, answer.next.next.next.text]
  expect([response.status, ...parts]).toEqual([200, ...parts.map(() => expect.any(InvalidArgument))])
})

test('a model whose getters are too large to store still leaves as its JSON', () => {
  const model = Object.defineProperty(new Model(), 'text', { get: () => BIG })
  expect(toSend(stored(model))).toEqual({ id: 1, tags: ['a'], kind: 'row' })
})

test('a client that 0.6.0 has stored behind a getter does not leave the run, and a replay can read it', () => {
  const [price, row, home] = [{ cents: 5 }, { values: { id: 1 } }, { where: { line: 'hunter2' } }]
  restoreExtras(
    [
      ['getter', [row], ['id'], 1],
      ['getter', [row], ['home'], home],
      ['getter', [row], ['price'], price],
      ['method', [home, price], ['ask']],
    ],
    'ask',
    row,
  )
  expect([toSend(row), Reflect.get(row, 'home')]).toEqual([
    { values: { id: 1 }, id: 1, price, home: expect.any(InvalidArgument) },
    home,
  ])
})

test("a client that 0.6.0 has stored in a run's value is emptied, and the run's own settings stay", () => {
  const config = { password: 'hunter2' }
  const client = { config }
  Object.assign(client, { chat: { _client: client } })
  const tenant = { config }
  Object.assign(tenant, { owner: { tenant }, header: { tenant }, footer: { tenant } })
  const value = [{ dataValues: { id: 1 }, sequelize: { config } }, client, { sequelize: { config } }, tenant]
  expect(decodeWithoutClients(encodeValue(value, 'it'))).toEqual([{ dataValues: { id: 1 } }, {}, value[2], tenant])
  const error = new Error('no', { cause: client })
  expect((decodeWithoutClients(encodeValue(error, 'it')) as Error).cause).toEqual({})
})

test('only data over the limit is refused, and not getters or internals', () => {
  expect(() => stored({ rows: [BIG], fail })).toThrow(LimitExceeded)
  expect(() => stored({ request: { body: BIG } })).toThrow(LimitExceeded)
  expect(() => stored(new Box(BIG)).content).toThrow(LACK)
  expect(stored(new Box({ BIG })).label).toBe('a box')
  expect(stored(Object.assign(new Answer(), { _cache: [BIG] })).text).toBe('an invoice')
  const [, boxes] = stored([BIG.slice(0, 990_000), range(3_000).map((i) => new Box(i))] as const)
  expect(boxes).toHaveLength(3_000)
  expect(() => toSend(boxes[0])).toThrow(LACK)
})

test('the first run and a replay see the same result and error, and can pass them on', async () => {
  const seen: unknown[] = []
  const echo = declare('echo-answer', (_flow, answer: Answer) => answer)
  const job = declare('ask-model', async (flow) => {
    const answer = await flow.step('ask', () => new Answer())
    const thrown = Object.assign(new Error('no'), { response: { status: 402, fail } })
    const error = await flow
      .step('pay', () => Promise.reject(thrown), { attempts: 1 })
      .catch((caught: typeof thrown) => caught)
    expect(() => answer.output).toThrow(LACK)
    seen.push([answer.text, error.response.status])
    await flow.receive('go')
    return [answer, await flow.nursery('pass', (nursery) => nursery.start('child', echo, answer))]
  })
  const { act, replicas, start } = await serve([job, echo])
  const run = job.get('1')
  await act(() => run.start())
  await act(() => until(run, 'waiting'))
  await replicas[0]!.die()
  await start('b')
  await act(() => run.signal('go'))
  expect(await act(() => run.result())).toMatchObject([{ turns: ['an invoice'] }, { child: { turns: ['an invoice'] } }])
  expect(seen.slice(0, 2)).toEqual(range(2).map(() => ['an invoice', 402]))
})

test("a getter's value travels on to a child, to a parent and to the caller", async () => {
  const echo = declare('echo', async (flow, given: Answer) => [given, await flow.step('ask', () => new Answer())])
  const job = declare('job', async (flow) => await flow.call('echo', echo, await flow.step('ask', () => new Answer())))
  const { act } = await serve([job, echo])
  await act(() => job.get('1').start())
  expect((await act(() => job.get('1').result())).map(({ text }) => text)).toEqual(['an invoice', 'an invoice'])
})
