import { showCalled } from '../../node/actor/show-key.ts'
import { type Cancelled, InvalidArgument, NotExposed } from '../../node/errors/errors.ts'
import { readOptions, showGiven } from '../../node/input/read-options.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { trackCall } from '../../node/scopes/open-work.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { CALL_OPTIONS, type CallOptions, type Layered, layerOptions } from '../../rpc/caller/call-options.ts'
import { DeferredStream } from '../../rpc/caller/deferred-stream.ts'
import { closeOnThrow, takeArguments } from '../../rpc/caller/take-arguments.ts'
import { UNSENDABLE } from '../../rpc/codec/unsupported-values.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import { type KeyCall, scopeOf } from './caller/key-call.ts'
import { keyClients } from './feature.ts'
import type { KeyFunction, KeyResult, ShardedKey } from './kind/key-types.ts'
import type { Kind, KindFunction } from './kind/kind.ts'

/** A sharded key. @limit Live state */
const MAX_SHARDED_KEY_BYTES = 1_024

/** @throws InvalidArgument */
export function checkKey(kind: string, key: unknown): asserts key is string {
  if (typeof key === 'string' && key !== '' && Buffer.byteLength(key) <= MAX_SHARDED_KEY_BYTES) return
  const shown = showGiven(key).slice(0, 64)
  throw new InvalidArgument(`a key of '${kind}' must be a string of 1 to ${MAX_SHARDED_KEY_BYTES} bytes, got ${shown}`)
}

export class Handle implements ShardedKey<unknown> {
  readonly key: string
  readonly #kind: Kind
  readonly #options: Layered<CallOptions>

  constructor(kind: Kind, key: string, options: Layered<CallOptions>) {
    checkKey(kind.name, key)
    this.key = key
    this.#kind = kind
    this.#options = options
  }

  get [UNSENDABLE](): string {
    return "a key's handle (send its key, and call get(key) there)"
  }

  run<Args extends unknown[], Result>(fn: KeyFunction<unknown, Args, Result>, ...args: Args): KeyResult<Result> {
    const { id: functionId, kind } = closeOnThrow(args, () => this.#find(fn, args))
    const call = { kind: this.#kind.name, key: this.key, functionId, options: this.#options }
    return (kind === 'stream' ? openStream(call, args) : sendCall(call, args)) as KeyResult<Result>
  }

  with(options: CallOptions): Handle {
    return new Handle(this.#kind, this.key, layerOptions(this.#options, readOptions('key.with', options, CALL_OPTIONS)))
  }

  #find(fn: KeyFunction<never>, args: readonly unknown[]): KindFunction {
    if (typeof fn !== 'function') throw new InvalidArgument(`a call takes the function itself, got ${showGiven(fn)}`)
    const found = this.#kind.functions.get(fn)
    if (found === undefined)
      throw new NotExposed(fn.name, `${fn.name || 'this'} is no function of '${this.#kind.name}': give it to sharded()`)
    if (args.some(isStream))
      throw new InvalidArgument(`${found.id} takes no stream, because its key may move: pass a value`)
    return found
  }
}

function sendCall(call: KeyCall, args: readonly unknown[]): Promise<unknown> {
  const outcome = takeArguments(args, (values) => {
    const runtime = currentRuntime()
    return (
      keyClients.of(runtime)?.call(call, values) ?? keyClients.load(runtime).then((client) => client.call(call, values))
    )
  })
  return trackCall(currentScope(), `calling ${call.functionId}`, outcome)
}

function openStream(call: KeyCall, args: readonly unknown[]): DeferredStream<unknown> {
  const scope = scopeOf(call)
  return new DeferredStream(`the stream of ${showCalled(call)}`, (read) => {
    let left: Cancelled | undefined
    const follow = async (values: readonly unknown[]): Promise<void> => {
      const client = await keyClients.load(currentRuntime())
      await client.stream(call, scope, (portal, envelope) =>
        scope.run(() => read(portal.stream(call.functionId, ...envelope, ...values))),
      )
    }
    const outcome = scope.translate(takeArguments(args, follow)).catch((error: unknown) => {
      // A stream that its consumer leaves has not failed.
      if (error !== left) throw error
    })
    return {
      outcome,
      cancel(reason) {
        left = reason
        scope.cancel(reason)
      },
    }
  })
}
