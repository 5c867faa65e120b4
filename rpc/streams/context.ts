import { GreenroomError, InvalidArgument, ProtocolError } from '../../node/errors/errors.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'
import { atCallSite } from '../codec/call-site.ts'
import { servedContexts } from '../functions/module-schemas.ts'
import type { Channel } from './channel.ts'
import { type Next, StreamReader } from './stream-reader.ts'
import { closedError } from './stream-usage.ts'

/** A context's two-way stream. Each side iterates over the values that the other sends. */
export interface ContextStream<Send, Receive> extends AsyncIterable<Receive, undefined> {
  /**
   * Returns the next message, or `done` once the other side has ended its sending. A cancel point. No cancelled read or
   * loop closes a context or loses a message, and neither does a `break`.
   *
   * @throws the function's error, at each read
   * @example
   * ```ts
   * await using seat = await portal.openContext(ticker, 3)
   * const { value } = await failAfter(1_000, () => seat.stream().next())
   * ```
   */
  next(): Promise<IteratorResult<Receive, undefined>>
  /**
   * Sends a value and resolves when there is room for the next. Several tasks may send concurrently; each task's values
   * arrive in order.
   *
   * @throws InvalidArgument after `end()`, or if the value cannot be sent
   * @throws GreenroomError `STREAM_CLOSED` after the function has returned, or else the function's error
   */
  send(value: Send): Promise<void>
  /** Ends this side's sending. It can still receive. */
  end(): void
}

/**
 * The first parameter of a function that exchanges messages with its caller in both directions.
 *
 * Modelled on nng's contexts and Trio's `task_status.started`.
 *
 * @example
 * ```ts
 * export async function ticker(ctx: Context<number, never, string>, count: number): Promise<void> {
 *   ctx.started('ticking')
 *   const stream = ctx.stream()
 *   for (let i = 0; i < count; i++) await stream.send(i)
 * }
 * ```
 */
export interface Context<Send = unknown, Receive = unknown, Started = unknown> {
  /** Resolves the caller's `openContext`. @throws InvalidArgument if the context has already started */
  started(value?: Started): void
  /** The stream to the caller; implies `started()`. */
  stream(): ContextStream<Send, Receive>
}

/** The callee's end of a context over a channel. */
export function calleeContext(channel: Channel): Context {
  let begun = false
  const begin = (value: unknown): void => {
    begun = true
    channel.started(value)
  }
  let stream: ContextStream<unknown, unknown> | undefined
  const context: Context = {
    started: (value) => {
      if (begun) throw new InvalidArgument('the context has started already: call started() once, before stream()')
      begin(value)
    },
    stream: () => {
      if (!begun) begin(undefined)
      stream ??= channelStream(channel, async (error, isSend) => {
        const isLate = isSend && error instanceof ProtocolError && channel.hasEndedSending
        return await Promise.resolve(isLate ? functionEndedError('this context') : error)
      })
      return stream
    },
  }
  servedContexts.add(context)
  return context
}

/**
 * Wraps a channel as a context stream. It stays open, because its iterators keep loops and `return()` from its reader.
 *
 * @param explain may replace the channel's error with a more informative one
 */
export function channelStream<Send, Receive>(
  channel: Channel,
  explain: (error: unknown, isSend: boolean) => Promise<unknown>,
): ContextStream<Send, Receive> {
  const reader = new MessageReader<Receive>(channel, async (error) => await explain(error, false))
  const next = (): Promise<Next<Receive>> => reader.next()
  return {
    next,
    send: async (value) => {
      try {
        await channel.send(value)
      } catch (error) {
        throw atCallSite(await explain(error, true))
      }
    },
    end: () => channel.end(),
    // A generator would keep each message in memory until the next is asked for.
    [Symbol.asyncIterator]: (): AsyncIterableIterator<Receive, undefined> => ({
      next,
      return: async () => await Promise.resolve({ done: true, value: undefined }),
      [Symbol.asyncIterator]() {
        return this
      },
    }),
  }
}

class MessageReader<T> extends StreamReader<T> {
  readonly #channel: Channel
  protected override readonly explain: (error: unknown) => Promise<unknown>

  constructor(channel: Channel, explain: (error: unknown) => Promise<unknown>) {
    super({ what: 'the stream of a context', scope: new CancelScope(), repeats: () => true })
    this.#channel = channel
    this.explain = explain
  }

  protected override takeReady(): Next<T> | undefined {
    return this.#channel.takeQueued() as Next<T> | undefined
  }

  protected async pull(): Promise<Next<T>> {
    return (await this.#channel.next()) as Next<T>
  }
}

/** A message was sent after a context's function had returned. */
export function functionEndedError(context: string): GreenroomError {
  return closedError(context, 'its function has returned, so nobody would receive the message: open another context')
}

/** A context's function returned before it called `started()`. */
export function endedBeforeStart(functionId: string): GreenroomError {
  return new GreenroomError('NOT_STARTED', `${functionId} ended before it called started()`)
}

export interface ForwardedContext extends AsyncDisposable {
  readonly started: unknown
  stream(): ContextStream<unknown, unknown>
  result(): Promise<unknown>
}

/**
 * Copies messages both ways between a served context and an opened one, and returns the result of that one.
 *
 * @param outward wraps the messages of the opened context
 */
export async function forwardContext(
  served: Context,
  remote: ForwardedContext,
  outward = (messages: AsyncIterable<unknown>): AsyncIterable<unknown> => messages,
): Promise<unknown> {
  const inward = new CancelScope(currentScope())
  try {
    served.started(remote.started)
    // If either side stops early, the call's outcome says why.
    inward.run(copy, served.stream(), remote.stream()).catch(() => {})
    await copy(outward(remote.stream()), served.stream())
    return await remote.result()
  } finally {
    inward.cancel('the context has ended')
    inward.close()
    await remote[Symbol.asyncDispose]()
  }
}

async function copy(from: AsyncIterable<unknown>, to: ContextStream<unknown, unknown>): Promise<void> {
  for await (const message of from) await to.send(message)
  to.end()
}
