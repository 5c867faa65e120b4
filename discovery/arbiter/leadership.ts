import { areaLog } from '../../node/actor/log.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { FencedOut, InvalidArgument } from '../../node/errors/errors.ts'
import { beginWait, endWait } from '../../node/scopes/waits.ts'
import type { ClaimTable } from '../core/state/claim-state.ts'
import { compareTokens, type Token } from '../core/state/token.ts'
import { SHORTEST_PROFILE } from '../records/profile.ts'
import { memberDiscovery, type Discovery } from '../shell/discovery.ts'
import { fencingToken, type FencingToken } from './fencing-token.ts'
import { watchSilence } from './watch-silence.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { type MeshTimer, startMeshTimer } from '../../node/scopes/mesh-clock.ts'

/** This root's term as arbiter. */
export interface Leadership {
  readonly term: number
  /** Send this with every write to an external resource, which should reject lower tokens. */
  readonly token: FencingToken
  /**
   * Aborts with {@link FencedOut} when leadership is lost. That is at the latest a sixth of a lease before the lease
   * expires (250 ms in profile `loopback`, 500 in `lan`, 1,667 in `wan`).
   */
  readonly signal: AbortSignal
  /** Call this before each side effect. @throws FencedOut when this root is no longer the arbiter */
  check(): void
}

/** The fraction of a lease reserved for the arbiter's work to stop. */
const STOPPING = 1 / 6
/** The longest time between two looks at a lease. Members with other profiles change its end without an event. */
const RECHECK_MS = SHORTEST_PROFILE.heartbeat

/**
 * Waits until this root is the arbiter and the previous arbiter has stopped. A cancel point.
 *
 * @throws InvalidArgument in an actor that has a parent
 */
export async function waitForLeadership(): Promise<HeldLeadership> {
  const discovery = memberDiscovery()
  if (discovery.state.own?.record.parent !== undefined)
    throw new InvalidArgument(
      `'${discovery.self.name}' has a parent, and only roots become arbiter: ask the root to do it`,
    )
  const scope = currentScope()
  const wait = beginWait('waiting to become the arbiter')
  const unwatch = watchSilence(discovery, ({ code, why }) => {
    if (code === 'NO_ARBITER') areaLog('discovery').warn(`the work of runOnArbiter waits, because ${why}`)
  })
  try {
    for (;;) {
      scope.throwIfCancelled()
      const table = claimTableOf(discovery)
      const left = table === undefined ? Infinity : table.clearAt - discovery.now()
      if (table !== undefined && left <= 0 && until(discovery, table.token) > discovery.now())
        return new HeldLeadership(discovery, table)
      await nextChange(discovery, left)
    }
  } finally {
    unwatch()
    endWait(wait)
  }
}

/** Tracks the arbiter's lease. The caller must call `leave()` when its work is done. */
export class HeldLeadership implements Leadership {
  readonly term: number
  readonly token: FencingToken
  readonly #discovery: Discovery
  readonly #token: Token
  readonly #lost = new AbortController()
  readonly #unlisten: () => void
  #timer: MeshTimer | undefined

  constructor(discovery: Discovery, { token, offset }: ClaimTable) {
    this.#discovery = discovery
    this.#token = token
    this.token = fencingToken({ ...token, offset, serial: 0 })
    this.term = this.token.term
    discovery.feed({ type: 'arbiterWork', change: 1 })
    this.#unlisten = onArbiter(discovery, () => this.#checkLease())
    this.#checkLease()
  }

  get signal(): AbortSignal {
    return this.#lost.signal
  }

  check(): void {
    this.#checkLease()
    if (this.#lost.signal.aborted) throw this.#lost.signal.reason
  }

  leave(): void {
    this.#unlisten()
    stopTimer(this.#timer)
    this.#lost.abort(new FencedOut(undefined, 'was released because its work has finished'))
    this.#discovery.feed({ type: 'arbiterWork', change: -1 })
  }

  /** Heartbeats extend the lease without an event, so it is checked again by the time that it would expire. */
  #checkLease(): void {
    if (this.#lost.signal.aborted) return
    const left = until(this.#discovery, this.#token) - this.#discovery.now()
    stopTimer(this.#timer)
    if (left > 0) {
      this.#timer = startMeshTimer(Math.min(left, RECHECK_MS), () => this.#checkLease())
      return
    }
    this.#unlisten()
    this.#lost.abort(new FencedOut(undefined, 'was lost: another root may be elected'))
  }
}

/** The time until which work under this token may continue; -Infinity when leadership is lost. */
function until({ state }: Discovery, token: Token): number {
  const { leadership } = state.election
  if (leadership === undefined || compareTokens(leadership.token, token) !== 0) return -Infinity
  return leadership.leaseUntil - leadership.shortest.lease * STOPPING
}

/** The claim table of the current term, if this root is the arbiter. */
function claimTableOf({ state }: Discovery): ClaimTable | undefined {
  const { leadership } = state.election
  const { table } = state.claims
  return leadership === undefined || table === undefined || compareTokens(table.token, leadership.token) !== 0
    ? undefined
    : table
}

function onArbiter(discovery: Discovery, listener: () => void): () => void {
  return discovery.onEvent(({ type }) => {
    if (type === 'arbiter') listener()
  })
}

/** Waits until the arbiter changes or `ms` have passed. */
async function nextChange(discovery: Discovery, ms: number): Promise<void> {
  const change = Promise.withResolvers<void>()
  const unlisten = onArbiter(discovery, change.resolve)
  // Poll when the lease is nearly over: a heartbeat extends it without an event.
  const waitMs = ms === Infinity ? ms : ms > 0 ? Math.min(ms, RECHECK_MS) : RECHECK_MS
  const scopes = [currentScope(), discovery.life]
  await waitAtMost(waitMs, change.promise, { timer: startMeshTimer, scopes }).finally(unlisten)
}
