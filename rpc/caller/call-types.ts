import type { Context } from '../streams/context.ts'
import type { AnyFunction } from '../functions/exposed.ts'
import type { RemoteStream } from './remote-stream.ts'

/** The return type of `portal.run(fn)`: a stream for an `async function*`, otherwise a promise of the value. */
export type RunResult<F extends AnyFunction> = [ReturnType<F>] extends [never]
  ? Promise<never>
  : ReturnType<F> extends AsyncIterable<infer T>
    ? RemoteStream<T>
    : Promise<Awaited<ReturnType<F>>>

/** The result of `portal.invoke()`: a function's value, or the items of an `async function*`. */
export type Invoked =
  | { readonly kind: 'value'; readonly value: unknown }
  | { readonly kind: 'stream'; readonly items: RemoteStream<unknown> }

/** A function whose first parameter is a {@link Context}. */
export type ContextFunction<Send, Receive, Started, Args extends unknown[], Result> = (
  ctx: Context<Send, Receive, Started>,
  ...args: Args
) => Promise<Result> | Result
