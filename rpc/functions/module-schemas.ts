// The options `args` and `messages` of `expose`.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import { checkArguments, type Schemas, schemasType, schemaType } from './check-arguments.ts'
import { type ReceivingContext, streamSchema, withCheckedMessages } from './check-items.ts'
import type { StandardSchema } from './standard-schema.ts'

type Call = (...args: unknown[]) => unknown
type Functions = Readonly<Record<string, unknown>>

/** The contexts that a callee has made. A caller cannot send one. */
export const servedContexts: WeakSet<object> = new WeakSet()

/** What one function declares. */
export interface FunctionSchemas {
  args?: Schemas
  messages?: StandardSchema
}

interface SchemaOptions {
  args?: object | undefined
  messages?: object | undefined
}

/** Returns the schemas by function, so that they also apply under its other names. @throws InvalidArgument */
export function readSchemas(namespace: string, functions: Functions, options: object): Map<unknown, FunctionSchemas> {
  const types = { args: option.record, messages: option.record }
  const { args = {}, messages = {} } = readOptions<SchemaOptions>('expose', options, types)
  const found = new Map<unknown, FunctionSchemas>()
  const add = (name: string, schemas: FunctionSchemas): void =>
    void found.set(functions[name], { ...found.get(functions[name]), ...schemas })
  for (const [name, given] of entriesOf('args', args, functions))
    add(name, { args: readArguments(`${namespace}#${name}`, given, `args.${name}`) })
  for (const [name, given] of entriesOf('messages', messages, functions))
    add(name, { messages: schemaType(given, `messages.${name}`) })
  return found
}

function entriesOf(optionName: string, given: object, functions: Functions): [string, unknown][] {
  const entries = Object.entries(given).filter(([, schemas]) => schemas !== undefined)
  const unknown = entries.find(([name]) => !Object.hasOwn(functions, name))
  if (unknown === undefined) return entries
  const known = Object.keys(functions).join(', ')
  throw new InvalidArgument(
    `${optionName} names ${showGiven(unknown[0])}, which is not exposed here: use one of ${known}`,
  )
}

/** Turns each `{ items }` into the schema of a stream. */
function readArguments(functionId: string, given: unknown, path: string): Schemas {
  const read = (one: unknown, index: number): unknown => {
    const isForItems = typeof one === 'object' && one !== null && 'items' in one && !('~standard' in one)
    return isForItems ? streamSchema(functionId, index, schemaType(one.items, `${path}[${index}].items`)) : one
  }
  return schemasType(Array.isArray(given) ? given.map(read) : given, path)
}

/** Wraps a function, so that it gets only checked arguments and messages. */
export function withSchemas(id: string, kind: 'value' | 'stream', call: Call, schemas: FunctionSchemas = {}): Call {
  const { args: ofArgs, messages } = schemas
  if (kind === 'stream' && messages !== undefined)
    throw new InvalidArgument(
      `messages names ${id}, which takes no Context: check a stream argument with args and { items }`,
    )
  if (ofArgs === undefined && messages === undefined) return call
  const check = (args: unknown[]): unknown[] | Promise<unknown[]> =>
    ofArgs === undefined ? args : checkArguments(id, ofArgs, args)
  if (kind === 'stream')
    return async function* (...args): AsyncGenerator<unknown, unknown> {
      return yield* call(...(await check(args))) as AsyncIterable<unknown>
    }
  const checkContext = (context: ReceivingContext): ReceivingContext =>
    messages === undefined ? context : withCheckedMessages(id, context, messages)
  return (...args) => {
    const context = servedContexts.has(args[0] as object) ? [checkContext(args[0] as ReceivingContext)] : []
    const checked = check(args.slice(context.length))
    const run = (values: readonly unknown[]): unknown => call(...context, ...values)
    return checked instanceof Promise ? checked.then(run) : run(checked)
  }
}
