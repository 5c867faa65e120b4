import { ExponentialBackoff, jitter } from '../../async/backoff.ts'
import type { Network } from '../network.ts'
import { describeError } from '../../errors/errors.ts'
import { areaLog } from '../../actor/log.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { interfacesFingerprint } from '../connections/local-interfaces.ts'
import { isExternalAddress, withPeer } from '../connections/multiaddrs.ts'

/** Relays that a root uses. Its descendants use one of them. @limit Internal */
export const MAX_RELAYS = 2
/**
 * Milliseconds between reservation attempts, doubled up to {@link MAX_RELAY_RETRY_MS}, with jitter.
 * @limit Internal, with MAX_RELAY_RETRY_MS
 */
export const RELAY_RETRY_MS = 1_000
export const MAX_RELAY_RETRY_MS = 60_000
/** Milliseconds after which a relay is asked again whether it can connect to an actor, with jitter. @limit Internal */
export const DIAL_BACK_AGAIN_MS = 600_000
/** Timeout in milliseconds for connecting to a relay and its dial-back. */
const ASK_MS = 5_000

/** A root that may act as a relay. */
export interface Relay {
  readonly peerId: string
  readonly addrs: readonly string[]
}

/** The part of a libp2p node that reservations need. */
type RelayedNetwork = Pick<Network, 'peerId' | 'ends' | 'addresses' | 'reach' | 'isReachedBy' | 'listenAt'>

/** Maintains the relay reservations of an actor behind NAT, and replaces lost ones. */
export class RelayReservations {
  /** Resolves when all relays have been asked once; never rejects. */
  readonly first: Promise<void>
  readonly #network: RelayedNetwork
  readonly #relays: readonly Relay[]
  readonly #unlessReached: boolean
  /** Dial-back results and their expiry times, by relay. */
  readonly #found = new Map<string, { readonly reached: boolean; readonly until: number }>()
  readonly #log = areaLog('discovery')
  readonly #closing = new AbortController()
  readonly #unlink: () => void
  #interfaces = interfacesFingerprint()
  #timer: NodeJS.Timeout | undefined
  readonly #backoff = new ExponentialBackoff(RELAY_RETRY_MS, MAX_RELAY_RETRY_MS)
  #asking = false
  #warned = false

  /** @param unlessReached reserve only at relays that cannot dial this actor */
  constructor(network: RelayedNetwork, relays: readonly Relay[], unlessReached = false) {
    this.#network = network
    this.#unlessReached = unlessReached
    this.#relays = relays.filter(({ peerId }) => peerId !== network.peerId)
    this.#unlink = network.ends.onListening(() => {
      if (!this.#asking && !this.#isDone()) this.#retry()
    })
    this.first = this.#ask()
  }

  close(): void {
    this.#closing.abort(new Error('the actor is stopping'))
    this.#unlink()
    clearTimeout(this.#timer)
  }

  /** Repeats the dial-backs if the local addresses have changed. */
  moved(): void {
    const now = interfacesFingerprint()
    if (!this.#unlessReached || now === this.#interfaces) return
    this.#interfaces = now
    this.#found.clear()
    this.#backoff.reset()
    if (!this.#asking) this.#retry()
  }

  async #ask(): Promise<void> {
    this.#asking = true
    // Start with the relays already in use, to avoid taking more reservations than needed.
    const reservations = this.#reservations()
    const relays = this.#relays.toSorted(
      (a, b) => Number(reservations.has(b.peerId)) - Number(reservations.has(a.peerId)),
    )
    for (const relay of relays) {
      if (this.#closing.signal.aborted || this.#isDone()) break
      if (this.#isSettled(relay.peerId)) continue
      try {
        await withLoopTimeout(ASK_MS, (signal) => this.#settle(relay, signal), { signal: this.#closing.signal })
        if (!this.#isSettled(relay.peerId)) continue
        this.#backoff.reset()
        this.#warned = false
      } catch (error) {
        this.#log.info(`${relay.peerId.slice(-8)} did not grant a relay reservation: ${describeError(error)}`)
        this.#warnIfUnreachable(error)
      }
    }
    this.#asking = false
    if (!this.#isDone()) this.#retry()
    else if (this.#unlessReached) this.#later(DIAL_BACK_AGAIN_MS)
  }

  async #settle({ peerId, addrs }: Relay, signal: AbortSignal): Promise<void> {
    const outside = addrs.find(isExternalAddress) ?? addrs[0]
    if (outside === undefined) throw new Error('the relay has no address')
    const address = withPeer(outside, peerId)
    await this.#network.reach(peerId, addrs, signal)
    if (this.#unlessReached) {
      const interfaces = this.#interfaces
      const reached = await this.#network.isReachedBy(address, signal)
      if (interfaces !== this.#interfaces) throw new Error("this machine's addresses changed during the dial-back")
      this.#found.set(peerId, { reached, until: performance.now() + DIAL_BACK_AGAIN_MS / 2 })
      if (reached) return
    }
    if (!this.#reservations().has(peerId)) await this.#network.listenAt(address)
  }

  /** Whether enough relays hold a reservation for this actor or can dial it. */
  #isDone(): boolean {
    const settled = this.#relays.filter(({ peerId }) => this.#isSettled(peerId))
    return settled.length >= Math.min(MAX_RELAYS, this.#relays.length)
  }

  #isSettled(peerId: string): boolean {
    if (!this.#unlessReached) return this.#reservations().has(peerId)
    const found = this.#found.get(peerId)
    return found !== undefined && performance.now() < found.until && (found.reached || this.#reservations().has(peerId))
  }

  /** Warns once per outage, when the retries have reached their longest pause. */
  #warnIfUnreachable(error: unknown): void {
    if (this.#warned || this.#backoff.ms < MAX_RELAY_RETRY_MS || this.#closing.signal.aborted) return
    if (this.#relays.some(({ peerId }) => this.#isSettled(peerId))) return
    this.#warned = true
    this.#log.warn(`other hosts may not reach this actor until a relay accepts it; retrying: ${describeError(error)}`)
  }

  #retry(): void {
    this.#later(this.#backoff.next())
  }

  #later(ms: number): void {
    if (this.#closing.signal.aborted) return
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => void this.#ask(), jitter(ms))
    this.#timer.unref()
  }

  /** Peer ids of the relays that hold a reservation for this actor. */
  #reservations(): ReadonlySet<string> {
    return new Set(
      this.#network.addresses().flatMap((address) => /\/p2p\/([^/]+)\/p2p-circuit/.exec(address)?.[1] ?? []),
    )
  }
}
