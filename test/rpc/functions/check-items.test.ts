// Items of stream arguments, and messages of contexts, that are declared with a Standard Schema.
import * as v from 'valibot'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { z } from 'zod'
import { type Context, expose } from '../../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../../testing/index.ts'
import { failureOf } from '../../support/failure-of.ts'

const collect = async (_title: string, words: AsyncIterable<string>): Promise<string[]> => await Array.fromAsync(words)
const first = async (words: ReadableStream<string>): Promise<unknown> => (await words.getReader().read()).value
async function* echo(words: AsyncIterable<string>): AsyncGenerator<string> {
  yield* words
}
async function chat(context: Context<string, string>, greeting: string): Promise<void> {
  const stream = context.stream()
  for await (const word of stream) await stream.send(`${greeting} ${word}`)
}

const ask = async (context: Context<never, string>): Promise<unknown> => (await context.stream().next()).value

const word = z.string().trim().max(5)
const functions = { collect, first, echo, chat, ask }
const api = expose(import.meta, functions, 'items', {
  args: {
    collect: [z.string(), { items: word }],
    first: [{ items: v.pipe(v.string(), v.trim()) }],
    echo: [{ items: word.refine(async (text) => await Promise.resolve(text !== 'no')) }],
    chat: [z.string().trim()],
  },
  messages: { chat: word, ask: word },
})

async function* streamOf(...items: unknown[]): AsyncGenerator<string> {
  yield* items as string[]
}

let mesh: TestMesh, shop: TestActor
beforeAll(async () => {
  mesh = await openTestMesh()
  shop = await mesh.startActor('shop', { modules: [api] })
})
afterAll(async () => await mesh[Symbol.asyncDispose]())

test("a function reads the schema's outputs, in the kind of stream that was sent", async () => {
  expect(await shop.portal.run(collect, 'list', streamOf(' a ', 'b '))).toEqual(['a', 'b'])
  expect(await shop.portal.run(first, ReadableStream.from([' a ']))).toBe('a')
  expect(await Array.fromAsync(shop.portal.run(echo, streamOf(' a ', 'b')))).toEqual(['a', 'b'])
})

test('an invalid item fails its read, which names the argument and the item', async () => {
  const { cause } = (await failureOf(shop.portal.run(collect, 'list', streamOf('a', 7)))) as Error
  expect(cause).toMatchObject({ code: 'INVALID_ARGUMENT', argument: 2, item: 2, issues: [{ path: [] }] })
  expect((cause as Error).message).toContain('item 2 of argument 2 of items#collect is invalid')
  expect(await failureOf(Array.fromAsync(shop.portal.run(echo, streamOf('no'))))).toMatchObject({ cause: { item: 1 } })
})

test('a list in the place of a stream is refused', async () => {
  const refusal = await failureOf(shop.portal.call('items#collect', 'list', [7]))
  expect(refusal).toMatchObject({
    cause: { argument: 2, message: expect.stringContaining('must be a stream') as string },
  })
})

test("a context's messages are checked, beside its arguments", async () => {
  await using context = await shop.portal.openContext(chat, ' hello ')
  const stream = context.stream()
  await stream.send(' ada ')
  expect(await stream[Symbol.asyncIterator]().next()).toMatchObject({ value: 'hello ada' })
  await stream.send('far too long')
  expect(await failureOf(context.result())).toMatchObject({ cause: { code: 'INVALID_ARGUMENT', item: 2 } })
})

test('so is a message that next() takes', async () => {
  await using context = await shop.portal.openContext(ask)
  await context.stream().send('far too long')
  expect(await failureOf(context.result())).toMatchObject({ cause: { code: 'INVALID_ARGUMENT', item: 1 } })
})

test('a schema that does not fit neither compiles nor is exposed', () => {
  // @ts-expect-error The function takes texts.
  expose(import.meta, { echo: echo.bind(null) }, 'items-1', { args: { echo: [{ items: z.number() }] } })
  // @ts-expect-error The context receives texts.
  expose(import.meta, { chat: chat.bind(null) }, 'items-2', { messages: { chat: z.number() } })
  const exposing = (options: object) => () => expose(import.meta, functions, 'items-3', options)
  expect(exposing({ args: { echo: [{ items: 'text' }] } })).toThrow('args.echo[0].items must be a Standard Schema')
  expect(exposing({ messages: { talk: word } })).toThrow("messages names 'talk'")
  expect(exposing({ messages: { echo: word } })).toThrow('takes no Context')
})
