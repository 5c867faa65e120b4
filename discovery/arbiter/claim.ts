import { containFailure } from '../../node/actor/contain-failure.ts'
import { areaLog } from '../../node/actor/log.ts'
import { currentScope, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { noteInterrupted } from '../../node/scopes/cancellation-errors.ts'
import {
  type ActorRef,
  FencedOut,
  GreenroomError,
  InvalidArgument,
  LimitExceeded,
  NameTaken,
  showActor,
} from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { cancelScope } from '../../node/scopes/timeouts.ts'
import { beginWait, endWait } from '../../node/scopes/waits.ts'
import { UNSENDABLE } from '../../rpc/codec/unsupported-values.ts'
import { holds } from '../core/leases/claims.ts'
import type { ClaimLoss } from '../core/state/effect.ts'
import type { Fence } from '../core/state/token.ts'
import { coreLimits } from '../core/registry/limits.ts'
import type { ClaimLimit } from '../core/state/claim-messages.ts'
import { type Discovery, memberDiscovery, type Observation } from '../shell/discovery.ts'
import { fencingToken, type FencingToken } from './fencing-token.ts'
import { type Silence, watchSilence } from './watch-silence.ts'

/** Claims that one actor holds or waits for. @limit Discovery */
export const MAX_CLAIMS_PER_ACTOR = coreLimits.claimsPerActor
/** Claims in one mesh, including those that wait. @limit Discovery */
export const MAX_CLAIMS = coreLimits.claims
/** Claims that wait for one name. @limit Discovery */
export const MAX_CLAIMS_WAITING = coreLimits.claimLine
/** A claimed name. @limit Discovery */
export const MAX_CLAIM_NAME_BYTES = coreLimits.claimName

/** Options for `claim`. */
export interface ClaimOptions {
  /** Whether to wait while another actor holds the name; default true. */
  readonly wait?: boolean
}

const CLAIM_OPTIONS: OptionTypes<ClaimOptions> = { wait: option.boolean }

/** A name that this actor holds. */
export interface Claim extends AsyncDisposable {
  readonly name: string
  /** Send this with every write to an external resource, which should reject lower tokens. */
  readonly token: FencingToken
  /** Whether this actor holds the name right now, by its own clock. */
  readonly held: boolean
  /** Aborts with {@link FencedOut} when the name is lost or released. */
  readonly signal: AbortSignal
  /**
   * Throws unless the name is still held. Call this before each side effect.
   *
   * @throws FencedOut when this actor no longer holds the name
   */
  check(): void
  /**
   * Runs a function in a scope that is cancelled when the name is lost, or when the function throws. After a cancel it
   * waits for the function's calls, streams, nurseries, shields and programs. It cannot wait for other promises that the
   * function has not awaited, so put their clean-up into a `shield` if it takes time.
   *
   * An actor that stops keeps the name until the function has ended. If that outlasts its grace period, which is 1 s in
   * a root, it warns and lets the lease run out.
   *
   * @throws FencedOut when the name was lost before the function ended
   */
  run<T>(body: () => T | Promise<T>): Promise<T>
  /** Releases the name at once. Safe to call twice. */
  release(): Promise<void>
}

let lastId = 0

export function newClaimId(): number {
  return ++lastId
}

/**
 * Acquires a mesh-wide lock on a name, waiting while another actor holds it. A cancel point.
 *
 * The arbiter grants a name to the caller that has waited longest. The claim ends with `release()`, its `await using`
 * block or its actor.
 *
 * **A holder can lose its claim.** It has a lease, which greenroom renews in the background. If no arbiter answers
 * until the lease ends, the claim's `signal` aborts. Only after that can another actor get the name. The election of a
 * new arbiter does not by itself end a claim.
 *
 * The times depend on the profile. Where profiles differ, the lease is the shortest of this actor's and the electors'.
 *
 * - The lease lasts 4.5 s in `loopback`, 9 s in `lan` and 30 s in `wan`.
 * - A new arbiter first lets the old leases end. So it grants no free name for 6 s in `loopback`, 12 s in `lan` and
 *   40 s in `wan`.
 *
 * While the mesh has no arbiter, or this actor cannot reach it, `claim` waits. It logs a warning, which names the
 * missing electors or the missing route, and repeats that each minute. The first one comes within 4.5 s in `loopback`,
 * 9 s in `lan` and 15 s in `wan`. See docs/guides/claims.md#when-claims-wait.
 *
 * @param name 1 to 256 bytes; unrelated to actor names
 * @throws NameTaken with `wait: false`, when another claim holds the name
 * @throws GreenroomError `NO_ARBITER` or `NO_ROUTE` with `wait: false`, when the first warning would be due
 * @throws LimitExceeded above 64 claims per actor, 10,000 per mesh or 1,000 waiting for one name
 * @throws Cancelled when the scope is cancelled; use `failAfter` for a timeout
 * @throws GreenroomError `NO_ACTOR` when no actor is running in this process
 * @example
 * ```ts
 * await using counter = await claim('counter')
 * counter.check()
 * await write(counter.token, 42)
 * ```
 */
export async function claim(name: string, options: ClaimOptions = {}): Promise<Claim> {
  return await acquire(name, readOptions('claim', options, CLAIM_OPTIONS))
}

/** {@link claim} with checked options. @throws FencedOut with `replicas`, if no majority has voted in time */
export async function acquire(
  name: string,
  options: ClaimOptions & { readonly replicas?: number | undefined },
): Promise<Claim> {
  checkClaimName(name)
  const { wait = true, replicas } = options
  const discovery = memberDiscovery()
  const scope = currentScope()
  scope.throwIfCancelled()
  const own = [...discovery.state.claims.own.values()].filter(({ set }) => set === undefined)
  if (own.length >= MAX_CLAIMS_PER_ACTOR) {
    throw new LimitExceeded(
      'MAX_CLAIMS_PER_ACTOR',
      `this actor holds or waits for ${MAX_CLAIMS_PER_ACTOR} names: release some before it claims '${name}'`,
    )
  }
  const held = new HeldName(discovery, newClaimId(), name, wait, replicas)
  const waiting = beginWait(`waiting for the name '${name}'`)
  const unlink = scope.onCancel((reason) => held.giveUp(reason))
  const unwatch = watchSilence(discovery, (silence) => held.onSilence(silence))
  try {
    await untilCancelled(discovery.life, held.granted())
    return held
  } catch (error) {
    await held.release()
    noteInterrupted(error, waiting.what)
    throw error
  } finally {
    unwatch()
    unlink()
    endWait(waiting)
  }
}

class HeldName implements Claim {
  readonly name: string
  readonly #discovery: Discovery
  readonly #id: number
  readonly #wait: boolean
  readonly #replicas: number | undefined
  readonly #granted = Promise.withResolvers<void>()
  readonly #lost = new AbortController()
  readonly #unlisten: (() => void) | undefined
  #token: FencingToken | undefined

  constructor(discovery: Discovery, id: number, name: string, wait: boolean, replicas: number | undefined) {
    this.name = name
    this.#discovery = discovery
    this.#id = id
    this.#wait = wait
    this.#replicas = replicas
    const unlisten = discovery.onEvent((event) => this.#onEvent(event))
    // Work that outlasts its actor keeps the name until the lease ends, but must not go on.
    const unlink = discovery.life.onCancel(() => this.#lose(new FencedOut(name, 'was lost: its actor has ended')))
    this.#unlisten = () => {
      unlisten()
      unlink()
    }
  }

  get [UNSENDABLE](): string {
    return 'a Claim (send its token)'
  }

  get token(): FencingToken {
    return this.#token!
  }

  get held(): boolean {
    return holds(this.#discovery.state, this.#id, this.#discovery.now())
  }

  get signal(): AbortSignal {
    return this.#lost.signal
  }

  async granted(): Promise<void> {
    this.#discovery.claim(this.#id, this.name, this.#replicas)
    await this.#granted.promise
  }

  giveUp(reason: Error): void {
    this.#granted.reject(reason)
  }

  onSilence({ code, why }: Silence): void {
    if (this.#wait) areaLog('discovery').warn(`the claim of '${this.name}' waits, because ${why}`)
    else this.giveUp(new GreenroomError(code, `cannot claim '${this.name}': ${why}`))
  }

  check(): void {
    if (!this.held) this.#lose(new FencedOut(this.name, this.#showLoss('lease')))
    if (this.#lost.signal.aborted) throw this.#lost.signal.reason
  }

  async run<T>(body: () => T | Promise<T>): Promise<T> {
    this.check()
    const { promise: ended, resolve: onEnd } = Promise.withResolvers<void>()
    const work = { id: this.#id, name: this.name, ended }
    this.#discovery.claimedWork.add(work)
    try {
      return await this.#runUntilLost(body)
    } finally {
      this.#discovery.claimedWork.delete(work)
      onEnd()
    }
  }

  async #runUntilLost<T>(body: () => T | Promise<T>): Promise<T> {
    const actor = this.#discovery.scope
    // The caller's scope may predate the actor, but the work must end with the actor. A link would bypass a shield.
    const signals = currentScope().lineage().includes(actor) ? [this.signal] : [this.signal, actor.signal]
    const { value } = await cancelScope(async (scope) => {
      const unlink = onAbort(signals, () => scope.cancel(`the name '${this.name}' was lost`))
      return await containFailure(`the work under the claim '${this.name}'`, body).finally(unlink)
    })
    this.check()
    for (const signal of signals) signal.throwIfAborted()
    return value as T
  }

  async release(): Promise<void> {
    this.#discovery.unclaim(this.#id)
    this.#lose(new FencedOut(this.name, this.#showLoss('released')))
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.release()
  }

  #onEvent(event: Observation): void {
    switch (event.type) {
      case 'claimed':
        if (event.id === this.#id) this.#grant(event.fence)
        return
      case 'claimWaits':
        if (event.id === this.#id && event.holder !== null && !this.#wait)
          this.#granted.reject(new NameTaken(this.name, this.#actor(event.holder)))
        return
      case 'claimRefused':
        if (event.id === this.#id) this.#granted.reject(claimRefusal(this.name, event.limit))
        return
      case 'claimLost':
        if (event.id !== this.#id) return
        this.#lose(new FencedOut(this.name, this.#showLoss(event.why, event.holder)))
    }
  }

  #grant(fence: Fence): void {
    this.#token = fencingToken(fence)
    this.#granted.resolve()
  }

  #showLoss(why: ClaimLoss, holder: string | null = null): string {
    switch (why) {
      case 'released':
        return 'was released'
      case 'lease':
        return `was lost: no ${this.#replicas === undefined ? 'arbiter' : 'majority of its replicas'} has answered for the length of a lease`
      case 'fenced':
        return `was lost: ${holder === null ? 'another actor was granted it' : `${showActor(this.#actor(holder))} holds it`} with a higher token`
    }
  }

  #lose(reason: FencedOut): void {
    if (this.#lost.signal.aborted) return
    this.#unlisten?.()
    this.#lost.abort(reason)
    // If the claim is still pending, `claim()` rejects.
    this.#granted.reject(reason)
  }

  #actor(id: string): ActorRef {
    const record = this.#discovery.state.registry.get(id)
    return { name: record?.name ?? 'an actor that is not known here', id }
  }
}

function checkClaimName(name: string): void {
  if (typeof name === 'string' && name !== '' && Buffer.byteLength(name) <= MAX_CLAIM_NAME_BYTES) return
  const shown = showGiven(name).slice(0, 64)
  throw new InvalidArgument(`a claimed name must be a string of 1 to ${MAX_CLAIM_NAME_BYTES} bytes, got ${shown}`)
}

export function claimRefusal(name: string, limit: ClaimLimit): LimitExceeded {
  return limit === 'claims'
    ? new LimitExceeded('MAX_CLAIMS', `the mesh holds or waits for ${MAX_CLAIMS} names: '${name}' is one too many`)
    : new LimitExceeded('MAX_CLAIMS_WAITING', `${MAX_CLAIMS_WAITING} claims wait for the name '${name}' already`)
}
