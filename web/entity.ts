import { ActorDied, type ActorRef, GreenroomError, InvalidArgument } from '../node/errors/errors.ts'
import * as option from '../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../node/input/read-options.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { sleep } from '../node/scopes/timeouts.ts'
import { ENTITY_CALL_MS, READ } from '../patterns/entity/protocol.ts'
import { isMemberLost, PAGE_MEMBER_WAIT_MS, pagePauseMs } from '../patterns/entity/retry-policy.ts'
import { CALL_OPTIONS, type Layered, layerOptions, NO_OPTIONS } from '../rpc/caller/call-options.ts'
import { CallScope } from '../rpc/caller/call-scope.ts'
import { refusesFunction, wasRefused } from '../rpc/caller/refusals.ts'
import { copyValue } from '../rpc/codec/codec.ts'
import type { Subscription } from '../rpc/streams/fan-out.ts'
import { Subscriber } from '../rpc/streams/subscriber.ts'
import type { Directory } from './directory.ts'
import { idOf, PagePortal } from './portal.ts'
import type { Session } from './session.ts'
import type { Named, WebEntity, WebEntityOptions, WebPortal } from './types.ts'

const OPTIONS: OptionTypes<WebEntityOptions> = {
  signal: option.signal,
  timeoutMs: CALL_OPTIONS.timeoutMs,
  id: option.string(),
}

/** Calls any member of a kind, which routes the call to the key's own member. */
export class PageEntity<State> implements WebEntity<State> {
  readonly kind: string
  readonly key: string
  readonly #session: Session
  readonly #directory: Directory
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
    const functionId = `${this.kind}#$watch`
    const reading = new CancelScope()
    const scope = new CallScope(this.#session.scope, reading, this.#options, `watching ${functionId}`)
    // Only the newest state waits for the reader.
    const unread: IteratorResult<State, undefined>[] = []
    const feed = { take: () => unread.pop(), wait() {}, unwait() {}, leave: async () => reading.cancel() }
    const reader = new Subscriber(feed, 0, false)
    const follow = async (member: WebPortal, onProgress: () => void): Promise<never> => {
      for await (const state of member.stream(functionId, this.key)) {
        onProgress()
        unread[0] = { done: false, value: state as State }
        reader.wake()
      }
      throw new ActorDied({ name: member.name, id: '' }, 'it is draining')
    }
    scope.translate(this.#repeat(functionId, scope, follow)).catch(async (error: Error) => {
      if (this.#session.scope.cancelled || reading.cancelled) await reader.return()
      else reader.fail(error)
    })
    return reader
  }

  with(options: WebEntityOptions): WebEntity<State> {
    const layered = layerOptions(this.#options, readOptions('entity.with', options, OPTIONS))
    return new PageEntity(this.#session, this.#directory, this.kind, this.key, layered)
  }

  async #call(functionId: string, args: readonly unknown[]): Promise<unknown> {
    const { timeoutMs = ENTITY_CALL_MS, signals } = this.#options
    const scope = new CallScope(this.#session.scope, new CancelScope(), { signals, timeoutMs }, `calling ${functionId}`)
    return await scope.translate(this.#repeat(functionId, scope, (member) => member.call(functionId, ...args)))
  }

  /** Tries members until one answers. Ends with the scope, or with an error that another attempt would meet too. */
  async #repeat(
    functionId: string,
    scope: CallScope,
    attempt: (member: WebPortal, onProgress: () => void) => Promise<unknown>,
  ): Promise<unknown> {
    const refusals = new Map<string, unknown>()
    let pauses = 0
    let mayHaveRun = false
    let waitsUntil: number | undefined
    const onProgress = (): void => {
      pauses = 0
    }
    for (;;) {
      let member: ActorRef | undefined
      try {
        const members = await this.#directory.members(this.kind, scope)
        member = members.find(({ id }) => !refusals.has(id))
        if (member !== undefined)
          return await this.#whileAnswering(member, scope, (portal) => attempt(portal, onProgress))
        if (members[0] !== undefined) throw refusals.get(members[0].id)
        waitsUntil ??= performance.now() + PAGE_MEMBER_WAIT_MS
        // NO_MEMBER says that the call has not run.
        if (!mayHaveRun && performance.now() > waitsUntil)
          throw new GreenroomError('NO_MEMBER', `no actor serves the entity '${this.kind}': start one that has it`)
        // A missing right hides the members too. The gateway checks the right first, and then finds no such actor.
        await this.#portalOf({ name: this.kind, id: '' }, scope).call(functionId)
      } catch (error) {
        // Also after a timeout, which may mean a frozen member.
        if (isMemberLost(error) || scope.cancelled || member === undefined) this.#directory.forget(this.kind, member)
        scope.throwIfCancelled()
        // During a deploy, only some members have a new function.
        if (member !== undefined && refusesFunction(error)) refusals.set(member.id, error)
        else if (!isMemberLost(error)) throw error
        mayHaveRun ||= member !== undefined && !wasRefused(error)
      }
      const ms = pagePauseMs(pauses)
      pauses += 1
      await scope.run(sleep, ms)
    }
  }

  /** Settles like `work`, or cancels it and throws ActorDied if the member falls silent. */
  async #whileAnswering<T>(member: ActorRef, parent: CancelScope, work: (member: WebPortal) => Promise<T>): Promise<T> {
    const scope = new CancelScope(parent)
    try {
      return await Promise.race([
        work(this.#portalOf(member, scope)),
        this.#directory.untilSilent(this.kind, member, scope),
      ])
    } finally {
      scope.cancel('the attempt has ended')
      scope.close()
    }
  }

  #portalOf(actor: ActorRef, { signal }: CancelScope): WebPortal {
    return new PagePortal(this.#session, actor, { signals: [signal] })
  }
}

/** `randomUUID` is missing on pages without HTTPS. */
function randomId(): string {
  return Array.from(crypto.getRandomValues(new Uint32Array(4)), (part) => part.toString(36)).join('-')
}
