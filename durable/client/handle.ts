import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { graceType, type Layered, layerOptions } from '../../rpc/caller/call-options.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { isStream } from '../../rpc/streams/stream-sources.ts'
import { takeArguments } from '../../rpc/caller/take-arguments.ts'
import { UNSENDABLE } from '../../rpc/codec/unsupported-values.ts'
import { idType } from '../kind/address.ts'
import type { Entity, EntityCallOptions, EntityFunction } from '../kind/entity-types.ts'
import { type Kind, KIND } from '../kind/kind.ts'
import { IDEMPOTENT_MS, PRESENCE, WATCH } from '../kind/protocol.ts'
import { pathOf } from '../store/format.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { trackCall } from '../../node/scopes/open-work.ts'
import { watcher } from '../../rpc/streams/watcher.ts'
import type { EntityClient } from './client.ts'
import { entityClients } from './feature.ts'

const CALL_OPTIONS: OptionTypes<EntityCallOptions> = {
  timeoutMs: option.milliseconds(0, IDEMPOTENT_MS),
  signal: option.signal,
  id: idType,
  fresh: option.boolean,
  graceMs: graceType,
}

/** The handle of one key. */
export class Handle<State> implements Entity<State> {
  readonly kind: string
  readonly key: string
  readonly #kind: Kind
  readonly #path: string
  readonly #options: Layered<EntityCallOptions>

  constructor(kind: Kind, key: string, options: Layered<EntityCallOptions>) {
    this.#path = pathOf(kind.name, key)
    this.kind = kind.name
    this.key = key
    this.#kind = kind
    this.#options = options
  }

  get [KIND](): Kind {
    return this.#kind
  }

  get [UNSENDABLE](): string {
    return "an entity's handle (send its key, and call get(key) there)"
  }

  run<Args extends unknown[], Result>(
    fn: EntityFunction<State, Args, Result>,
    ...args: Args
  ): Promise<Awaited<Result>> {
    try {
      return this.call(this.#kind.nameOf(fn), args) as Promise<Awaited<Result>>
    } catch (error) {
      return Promise.reject(error)
    }
  }

  call(name: string, args: readonly unknown[]): Promise<unknown> {
    const outcome = takeArguments(args, (values) => this.#call(name, values))
    return trackCall(currentScope(), `calling ${this.kind}#${name}`, outcome)
  }

  async #call(name: string, values: readonly unknown[]): Promise<unknown> {
    if (values.some(isStream)) throw new InvalidArgument('a function of an entity takes no streams: pass a value')
    const client = entityClients.of(currentRuntime()) ?? (await loadClient())
    return await client.run({ kind: this.kind, key: this.key, path: this.#path }, name, values, this.#options)
  }

  read(): Promise<State> {
    const read = async (): Promise<unknown> => await (await loadClient()).read(this.kind, this.key, this.#options)
    return trackCall(currentScope(), `reading an entity '${this.kind}'`, read()) as Promise<State>
  }

  watch(): AsyncGenerator<State, void> {
    return watcher(`watching an entity '${this.kind}'`, this.follow(WATCH, false)) as AsyncGenerator<State, void>
  }

  presence(): AsyncGenerator<string[], void> {
    return watcher(`watching an entity '${this.kind}'`, this.follow(PRESENCE, false)) as AsyncGenerator<string[], void>
  }

  async *follow(name: typeof WATCH | typeof PRESENCE, isForwarded: boolean): AsyncGenerator<unknown, void> {
    yield* (await loadClient()).watch({ kind: this.kind, name, key: this.key }, this.#options, isForwarded)
  }

  with(options: EntityCallOptions): Handle<State> {
    const checked = readOptions('entity.with', options, CALL_OPTIONS)
    return new Handle(this.#kind, this.key, layerOptions(this.#options, checked))
  }
}

export function loadClient(): Promise<EntityClient> {
  return entityClients.load(currentRuntime())
}
