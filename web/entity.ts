import { ActorDied, InvalidArgument, NotExposed } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'
import { ENTITY_CALL_MS, PRESENCE, READ, WATCH } from '../durable/entity/protocol.ts'
import { showKey } from '../durable/entity/show-key.ts'
import { CALL_OPTIONS, type Layered, layerOptions, NO_OPTIONS } from '../rpc/caller/call-options.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import { copyValue } from '../rpc/codec/codec.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import { Subscriber } from '../rpc/streams/subscriber.ts'
import type { Directory } from './directory.ts'
import { EntityAttempts } from './entity-attempts.ts'
import { idOf, PagePortal } from './portal.ts'
import type { Session } from './session.ts'
import type { Named, WebEntity, WebEntityOptions, WebPortal } from './types.ts'

const OPTIONS: OptionTypes<WebEntityOptions> = {
  signal: option.signal,
  timeoutMs: CALL_OPTIONS.timeoutMs,
  id: option.string(),
}

/** A key's handle. The gateway routes watches, and a user's calls. An invited page calls any member, which routes. */
export class PageEntity<State> implements WebEntity<State> {
  readonly kind: string
  readonly key: string
  readonly #session: Session
  readonly #directory: Directory
  readonly #attempts: EntityAttempts
  readonly #options: Layered<WebEntityOptions>

  constructor(session: Session, directory: Directory, kind: string, key: string, options = NO_OPTIONS) {
    if (typeof kind !== 'string' || !/^[\w.-]{1,64}$/.test(kind) || typeof key !== 'string')
      throw new InvalidArgument(
        `mesh.entity takes a kind such as 'cart' and a string as key, got ${showGiven(kind)} and ${showGiven(key)}`,
      )
    this.kind = kind
    this.key = key
    this.#session = session
    this.#directory = directory
    this.#attempts = new EntityAttempts(session, directory, kind)
    this.#options = options
  }

  async run<Result>(fn: Named<unknown>, ...args: unknown[]): Promise<Awaited<Result>> {
    const functionId = idOf(fn)
    if (!functionId.startsWith(`${this.kind}#`))
      throw new InvalidArgument(`${functionId} is not a function of this entity: write named('${this.kind}#name')`)
    // With one id for all attempts, the call commits once.
    const { id = randomId() } = this.#options
    return (await this.#call(functionId, [{ key: this.key, id }, ...copyValue(args, 'args')])) as Awaited<Result>
  }

  async read(): Promise<State> {
    return (await this.#call(`${this.kind}#${READ}`, [this.key])) as State
  }

  watch(): Subscription<State> {
    return this.#subscribe(`${this.kind}#${WATCH}`) as Subscription<State>
  }

  presence(): Subscription<string[]> {
    return this.#subscribe(`${this.kind}#${PRESENCE}`) as Subscription<string[]>
  }

  with(options: WebEntityOptions): WebEntity<State> {
    const layered = layerOptions(this.#options, readOptions('entity.with', options, OPTIONS))
    return new PageEntity(this.#session, this.#directory, this.kind, this.key, layered)
  }

  async #call(functionId: string, args: readonly unknown[]): Promise<unknown> {
    const { timeoutMs = ENTITY_CALL_MS, signals } = this.#options
    const doing = `calling ${functionId} of ${showKey(this.key)}`
    const scope = new CallScope(this.#session.scope, new CancelScope(), { signals, timeoutMs }, doing)
    const call = (portal: WebPortal): Promise<unknown> => portal.call(functionId, ...args)
    if (this.#session.welcome.user === undefined)
      return await scope.translate(this.#attempts.atMembers(functionId, scope, call))
    const gateway = new PagePortal(this.#session, undefined, { signals: [scope.signal] })
    return await scope.translate(this.#attempts.atGateway(scope, () => call(gateway)))
  }

  #subscribe(functionId: string): Subscription<unknown> {
    const reading = new CancelScope()
    const scope = new CallScope(this.#session.scope, reading, this.#options, `watching ${functionId}`)
    // Only the newest value waits for the reader.
    const unread: IteratorResult<unknown, undefined>[] = []
    const feed = { take: () => unread.pop(), wait() {}, unwait() {}, leave: async () => reading.cancel() }
    const reader = new Subscriber(feed, 0, false)
    const keepNewest = (value: unknown): void => {
      unread[0] = { done: false, value }
      reader.wake()
    }
    const follow = async (): Promise<void> => {
      await this.#followShared(functionId, scope, keepNewest)
      await this.#followMembers(functionId, scope, keepNewest)
    }
    scope.translate(follow()).catch(async (error: Error) => {
      if (this.#session.scope.cancelled || reading.cancelled) await reader.return()
      else reader.fail(error)
    })
    return reader
  }

  /** Returns only for an invited page whose gateway, or all members, are too old to share watches. */
  async #followShared(functionId: string, scope: CallScope, onValue: (value: unknown) => void): Promise<void> {
    const session = this.#session
    // The encoding would turn half of a surrogate pair into another key.
    if (!this.key.isWellFormed()) throw new InvalidArgument('the key has half of a surrogate pair: use toWellFormed()')
    const attempt = async (onProgress: () => void): Promise<void> => {
      const connection = await session.whenConnected(scope, async (connected) => connected, Infinity)
      if (connection.welcome.sharesWatches !== true) return
      const watches = await untilCancelled(scope, connection.watches())
      await watches.follow(functionId, this.key, scope, (value) => {
        onProgress()
        onValue(value)
      })
    }
    await this.#attempts.atGateway(scope, attempt).catch((error: Error) => {
      if (session.welcome.user !== undefined || !(error.cause instanceof NotExposed)) throw error
    })
  }

  async #followMembers(functionId: string, scope: CallScope, onValue: (value: unknown) => void): Promise<void> {
    await this.#attempts.atMembers(functionId, scope, async (member, onProgress) => {
      for await (const value of member.stream(functionId, this.key)) {
        onProgress()
        onValue(value)
      }
      throw new ActorDied({ name: member.name, id: '' }, 'it is draining')
    })
  }
}

/** `randomUUID` is missing on pages without HTTPS. */
function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join('-')
}
