import { awaitResult } from '../durable/client/await-result.ts'
import { throughOutages } from '../durable/kind/outages.ts'
import { type Emitted, EmittedFilter, FOLLOW, type RunState, untilEnded } from '../durable/kind/run-state.ts'
import { Condition } from '../node/async/condition.ts'
import { ActorDied, InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { type Layered, layerOptions, NO_OPTIONS } from '../rpc/caller/call-options.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import { watcher } from '../rpc/streams/watcher.ts'
import { EntityAttempts } from './entity-attempts.ts'
import { PageEntity } from './entity.ts'
import type { MeshParts } from './mesh-parts.ts'
import type { WebEntity, WebEntityOptions, WebPortal, WebRun, WebStore } from './types.ts'

type Options = Pick<WebEntityOptions, 'signal'>

/** A run's handle. A workflow is a kind of entity, so only `follow` needs more than that one's handle. */
export class PageRun<Args extends unknown[], Result> implements WebRun<Args, Result> {
  readonly workflow: string
  readonly key: string
  readonly #parts: MeshParts
  readonly #options: Layered<Options>
  readonly #row: PageEntity<RunState<Result>>

  constructor(parts: MeshParts, workflow: string, key: string, options = NO_OPTIONS) {
    if (typeof workflow !== 'string' || !/^[\w.-]{1,64}$/.test(workflow) || typeof key !== 'string')
      throw new InvalidArgument(
        `mesh.workflow takes a name such as 'order' and a string as key, got ${showGiven(workflow)} and ${showGiven(key)}`,
      )
    this.workflow = workflow
    this.key = key
    this.#parts = parts
    this.#options = options
    this.#row = new PageEntity(parts, workflow, key, options)
  }

  async start(...args: Args): Promise<boolean> {
    return await this.#call('start', args)
  }

  async signal(name: string, value?: unknown): Promise<boolean> {
    return await this.#call('signal', [name, value])
  }

  async cancel(): Promise<boolean> {
    return await this.#call('cancel', [])
  }

  async result(): Promise<Result> {
    return await awaitResult(this, (signal) => this.#watch(this.#row.with({ signal })))
  }

  async read(): Promise<RunState<Result>> {
    return await this.#row.read()
  }

  watch(): AsyncGenerator<RunState<Result>, void> {
    return watcher('watching a run', untilEnded(this.#watch(this.#row)))
  }

  store(): WebStore<RunState<Result>> {
    return this.#row.store()
  }

  follow(): AsyncGenerator<Emitted, void> {
    return watcher('following a run', this.#follow())
  }

  async *#follow(): AsyncGenerator<Emitted, void> {
    const functionId = `${this.workflow}#${FOLLOW}`
    const scope = new CallScope(this.#parts.session.scope, new CancelScope(), this.#options, `following ${functionId}`)
    const changed = new Condition()
    const unread: (Emitted | null)[] = []
    // The stream is not read ahead, so a slow reader holds nothing in the page.
    const hand = async (item: Emitted | null): Promise<void> => {
      unread.push(item)
      changed.notify()
      await untilCancelled(
        scope,
        changed.until(() => unread.length === 0),
      )
    }
    let failure: { readonly error: unknown } | undefined
    scope.translate(this.#readAll(functionId, scope, hand)).catch((error: unknown) => {
      failure = { error }
      changed.notify()
    })
    try {
      for (;;) {
        await changed.until(() => unread.length > 0 || failure !== undefined)
        if (failure !== undefined && !this.#parts.session.scope.cancelled) throw failure.error
        const item = unread.pop() ?? null
        changed.notify()
        if (item === null) return
        yield item
      }
    } finally {
      scope.cancel('the page has stopped following')
    }
  }

  with(options: Options): WebRun<Args, Result> {
    const layered = layerOptions(this.#options, readOptions('run.with', options, { signal: option.signal }))
    return new PageRun(this.#parts, this.workflow, this.key, layered)
  }

  async *#watch(row: WebEntity<RunState<Result>>): AsyncGenerator<RunState<Result>, void> {
    const scope = new CallScope(this.#parts.session.scope, new CancelScope(), this.#options, 'watching a run')
    try {
      yield* throughOutages(scope, () => row.watch())
    } catch (error) {
      throw scope.explain(error)
    } finally {
      scope.close()
    }
  }

  async #call(name: string, args: readonly unknown[]): Promise<boolean> {
    return await this.#row.run<boolean>(name, ...args)
  }

  /** Hands on each value once, through reconnects, and then null. */
  async #readAll(functionId: string, scope: CallScope, hand: (item: Emitted | null) => Promise<void>): Promise<void> {
    const { session, directory } = this.#parts
    const filter = new EmittedFilter()
    const read = async (portal: WebPortal, onProgress: () => void): Promise<void> => {
      for await (const item of portal.stream(functionId, this.key) as AsyncIterable<Emitted | null>) {
        onProgress()
        if (item === null) return await hand(null)
        if (filter.isNew(item)) await hand(item)
      }
      throw new ActorDied({ name: portal.name, id: '' }, 'it is draining')
    }
    await new EntityAttempts(session, directory, this.workflow).request(functionId, scope, read)
  }
}
