// The option `args` of `expose`.
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import { checkArguments, type Schemas, schemasType } from './check-arguments.ts'

type Call = (...args: unknown[]) => unknown

/** The contexts that a callee has made. A caller cannot send one. */
export const servedContexts: WeakSet<object> = new WeakSet()

/** Returns the schemas by function, so that they also apply under its other names. @throws InvalidArgument */
export function readSchemas(functions: Readonly<Record<string, unknown>>, options: object): Map<unknown, Schemas> {
  const { args = {} } = readOptions<{ args?: object | undefined }>('expose', options, { args: option.record })
  const entries = Object.entries(args).filter(([, schemas]) => schemas !== undefined)
  return new Map(
    entries.map(([name, schemas]) => {
      if (Object.hasOwn(functions, name)) return [functions[name], schemasType(schemas, `args.${name}`)]
      const known = Object.keys(functions).join(', ')
      throw new InvalidArgument(`args names ${showGiven(name)}, which is not exposed here: use one of ${known}`)
    }),
  )
}

/** Wraps a function, so that it gets only checked arguments. */
export function withSchemas(id: string, kind: 'value' | 'stream', call: Call, schemas: Schemas | undefined): Call {
  if (schemas === undefined) return call
  if (kind === 'stream')
    return async function* (...args): AsyncGenerator<unknown, unknown> {
      return yield* call(...(await checkArguments(id, schemas, args))) as AsyncIterable<unknown>
    }
  return (...args) => {
    const context = servedContexts.has(args[0] as object) ? [args[0]] : []
    const checked = checkArguments(id, schemas, args.slice(context.length))
    const run = (values: readonly unknown[]): unknown => call(...context, ...values)
    return checked instanceof Promise ? checked.then(run) : run(checked)
  }
}
