// Checks the items of a stream argument, and the messages that a context receives, as the function reads them.
import { aboutRequest } from '../../node/errors/error-source.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { describeIssues } from './check-arguments.ts'
import type { StandardSchema } from './standard-schema.ts'
import { validate } from './validate.ts'

/** The part of a `Context` that is checked. */
export interface ReceivingContext {
  stream(): AsyncIterable<unknown>
}

/** Returns the schema's output for one item. */
type Check = (item: unknown) => Promise<unknown>

/**
 * A schema for an argument that is a stream. Its output is that stream, with checked items.
 *
 * @param index the argument's position, from 0
 */
export function streamSchema(functionId: string, index: number, items: StandardSchema): StandardSchema {
  const check = (given: unknown): ReturnType<StandardSchema['~standard']['validate']> => {
    if (!(Symbol.asyncIterator in Object(given)))
      return { issues: [{ message: 'it must be a stream, such as an async generator' }] }
    const name = (item: number): string => `item ${item} of argument ${index + 1} of ${functionId}`
    const checked = checkedItems(given as AsyncIterable<unknown>, counting(items, name, { argument: index + 1 }))
    return { value: given instanceof ReadableStream ? ReadableStream.from(checked) : checked }
  }
  return { '~standard': { version: 1, validate: check } }
}

/** Returns a context whose stream yields only checked messages. */
export function withCheckedMessages(
  functionId: string,
  context: ReceivingContext,
  schema: StandardSchema,
): ReceivingContext {
  const check = counting(schema, (item) => `message ${item} to ${functionId}`, {})
  return {
    ...context,
    stream: () => {
      const stream = context.stream()
      const messages = checkedItems(stream, check)
      return { ...stream, next: async () => await messages.next(), [Symbol.asyncIterator]: () => messages }
    },
  }
}

/** @param name names an item by its number, from 1 */
function counting(schema: StandardSchema, name: (item: number) => string, fields: object): Check {
  let count = 0
  // A read's cancel must not lose the item that it has taken.
  const scope = currentScope()
  return async (given) => {
    count += 1
    const item = count
    const result = await scope.run(validate, schema, given)
    if (result.issues === undefined) return result.value
    const { issues, text } = describeIssues(result.issues)
    throw aboutRequest(
      Object.assign(new InvalidArgument(`${name(item)} is invalid${text}`), { ...fields, item, issues }),
    )
  }
}

/** It is no generator, which a cancelled read or an invalid item would leave looking complete. */
function checkedItems(source: AsyncIterable<unknown>, check: Check): AsyncIterableIterator<unknown, undefined> {
  const items = source[Symbol.asyncIterator]()
  const checked: AsyncIterableIterator<unknown, undefined> = {
    next: async () => {
      const next = await items.next()
      return next.done === true ? { done: true, value: undefined } : { done: false, value: await check(next.value) }
    },
    return: async () => {
      await items.return?.()
      return { done: true, value: undefined }
    },
    [Symbol.asyncIterator]: () => checked,
  }
  return checked
}
