import { type CallOrder, ENTITY_CALL_MS, PRESENCE, READ, WATCH } from '../durable/kind/protocol.ts'
import { showKey } from '../node/actor/show-key.ts'
import { InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { CALL_OPTIONS, type Layered, layerOptions, NO_OPTIONS } from '../rpc/caller/call-options.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import { atCallSite } from '../rpc/codec/call-site.ts'
import { closeStreams } from '../rpc/caller/take-arguments.ts'
import { copyValue } from '../rpc/codec/codec.ts'
import { IN_ORDER, routed } from '../rpc/guest/guest-protocol.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import { Subscriber } from '../rpc/streams/subscriber.ts'
import { EntityAttempts } from './entity-attempts.ts'
import { followKey } from './follow-key.ts'
import type { MeshParts } from './mesh-parts.ts'
import type { Progress } from './own-commits.ts'
import { idOf } from './portal.ts'
import { storeOf } from './store.ts'
import type { Named, WebEntity, WebEntityOptions, WebStore } from './types.ts'

const OPTIONS: OptionTypes<WebEntityOptions> = {
  signal: option.signal,
  timeoutMs: CALL_OPTIONS.timeoutMs,
  id: option.string(),
}

interface Answer {
  readonly value: unknown
  readonly commit: Progress
}

/** A key's handle. The gateway routes its calls and watches, and a user's reads. An invited page reads at any member. */
export class PageEntity<State> implements WebEntity<State> {
  readonly kind: string
  readonly key: string
  readonly #parts: MeshParts
  readonly #attempts: EntityAttempts
  readonly #options: Layered<WebEntityOptions>

  constructor(parts: MeshParts, kind: string, key: string, options = NO_OPTIONS) {
    if (typeof kind !== 'string' || !/^[\w.-]{1,64}$/.test(kind) || typeof key !== 'string')
      throw new InvalidArgument(
        `mesh.entity takes a kind such as 'cart' and a string as key, got ${showGiven(kind)} and ${showGiven(key)}`,
      )
    this.kind = kind
    this.key = key
    this.#parts = parts
    this.#attempts = new EntityAttempts(parts.session, parts.directory, kind)
    this.#options = options
  }

  run(name: never, ...args: never): Promise<never>
  run<Result>(fn: Named<unknown> | string, ...args: unknown[]): Promise<Awaited<Result>>
  async run(fn: Named<unknown> | string, ...given: unknown[]): Promise<unknown> {
    // A stream is refused below.
    closeStreams(given)
    const { calls, commits } = this.#parts
    const functionId = this.#idOf(fn)
    const args = copyValue(given, 'args')
    const path = `${this.kind}/${this.key}`
    const scope = this.#scopeOf(functionId)
    const send = async (order: CallOrder): Promise<Answer | null> => await this.#send(functionId, args, order, scope)
    try {
      const place = { scope, hasOwnId: this.#options.id !== undefined }
      const { value, commit } = await calls.run<Answer>(path, place, (inTurn) =>
        this.#attempts.atGateway(scope, () => inTurn(send)),
      )
      await commits.untilShown(path, commit, scope)
      return value
    } catch (error) {
      throw atCallSite(scope.explain(error))
    } finally {
      scope.close()
    }
  }

  async read(): Promise<State> {
    const functionId = `${this.kind}#${READ}`
    const scope = this.#scopeOf(functionId)
    const reading = this.#attempts.request(functionId, scope, (portal) => portal.call(functionId, this.key))
    return (await scope.translate(reading)) as State
  }

  watch(): Subscription<State> {
    return this.#subscribe(WATCH) as Subscription<State>
  }

  presence(): Subscription<string[]> {
    return this.#subscribe(PRESENCE) as Subscription<string[]>
  }

  store(): WebStore<State> {
    return storeOf(this.#parts, { kind: this.kind, name: WATCH, key: this.key }) as WebStore<State>
  }

  presenceStore(): WebStore<string[]> {
    return storeOf(this.#parts, { kind: this.kind, name: PRESENCE, key: this.key }) as WebStore<string[]>
  }

  with(options: WebEntityOptions): WebEntity<State> {
    const layered = layerOptions(this.#options, readOptions('entity.with', options, OPTIONS))
    return new PageEntity(this.#parts, this.kind, this.key, layered)
  }

  #idOf(fn: Named<unknown> | string): string {
    if (typeof fn === 'string') {
      if (/^[^#]+$/.test(fn)) return `${this.kind}#${fn}`
      throw new InvalidArgument(`run takes a function's name without its kind, such as 'add', got ${showGiven(fn)}`)
    }
    const functionId = idOf(fn)
    if (functionId.startsWith(`${this.kind}#`)) return functionId
    throw new InvalidArgument(`${functionId} is not a function of this entity: write named('${this.kind}#name')`)
  }

  #scopeOf(functionId: string): CallScope {
    const { timeoutMs = ENTITY_CALL_MS, signals } = this.#options
    const doing = `calling ${functionId} of ${showKey(this.key)}`
    return new CallScope(this.#parts.session.scope, new CancelScope(), { signals, timeoutMs }, doing)
  }

  /** With one id or token for all attempts, the call commits once. */
  async #send(functionId: string, args: unknown[], order: CallOrder, scope: CallScope): Promise<Answer | null> {
    const { key } = this
    const { id } = this.#options
    return await this.#parts.session.whenConnected(scope, async (connection) => {
      const sent = connection.call(routed(functionId, IN_ORDER), [[key, id ?? null, order], ...args], scope)
      const reply = (await sent) as readonly [value: unknown, commits: number] | null
      return reply && { value: reply[0], commit: { connection: connection.number, commits: reply[1] } }
    })
  }

  #subscribe(name: string): Subscription<unknown> {
    const { session } = this.#parts
    const { kind, key } = this
    const reading = new CancelScope()
    const scope = new CallScope(session.scope, reading, this.#options, `watching ${kind}#${name}`)
    // Only the newest value waits for the reader.
    const unread: IteratorResult<unknown, undefined>[] = []
    const feed = { take: () => unread.pop(), wait() {}, unwait() {}, leave: async () => reading.cancel() }
    const reader = new Subscriber(feed, 0, false)
    const onValue = (value: unknown): void => {
      unread[0] = { done: false, value }
      reader.wake()
    }
    scope.translate(followKey(this.#parts, { kind, name, key, onValue }, scope)).catch(async (error: Error) => {
      if (session.scope.cancelled || reading.cancelled) await reader.return()
      else reader.abort(error)
    })
    return reader
  }
}
