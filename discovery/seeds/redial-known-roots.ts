import { areaLog } from '../../node/actor/log.ts'
import { describeError } from '../../node/errors/errors.ts'
import { endpointsOf } from '../../node/network/connections/multiaddrs.ts'
import type { Network } from '../../node/network/network.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { type MeshTimer, startMeshInterval } from '../../node/scopes/mesh-clock.ts'
import { redialSlowdown } from '../core/swim/lost-roots.ts'
import { isOtherMember, isSecretRefused } from '../shell/dial-outcome.ts'
import type { Discovery } from '../shell/discovery.ts'
import type { AddressBook, KeptRoot } from './address-book.ts'

/**
 * Roots redialled per round by a root that sees none of those it has known. Any other root redials one.
 * @limit Internal
 */
export const MAX_REDIALS = 16
/** Dials of a lost relay, or of the root whose end has left this one alone, one each second in the profile `lan`. @limit Internal */
export const QUICK_REDIALS = 30

export interface RedialOptions {
  readonly network: Pick<Network, 'connect' | 'dialAddress' | 'routes'>
  readonly discovery: Pick<Discovery, 'hint' | 'onEvent' | 'report' | 'state'>
  readonly book: Pick<AddressBook, 'roots'>
}

/**
 * Dials the absent roots of the address book in turn, for as long as the actor runs. Returns a stop function.
 *
 * The failure detector forgets a root that has left, refuses dials or stays away for a day. If that root comes back and
 * cannot dial this one, only this brings the two together.
 */
export function redialKnownRoots(options: RedialOptions): () => void {
  const { discovery, book } = options
  const closing = new AbortController()
  let next = 0
  const timer = startMeshInterval(discovery.state.profile.lostRetry, () => {
    // Rounds are skipped at random, so that the roots of a large mesh do not all dial in the same one.
    if (Math.random() * redialSlowdown(discovery.state) > 1) return
    const { banned } = discovery.state
    const isPresent = presenceIn(discovery)
    const absent = book.roots.filter((root) => !isPresent(root) && !banned.has(root.peerId) && mayReturn(root))
    const count = Math.min(absent.length, book.roots.some(isPresent) ? 1 : MAX_REDIALS)
    for (let i = 0; i < count; i++) void redial(options, absent[next++ % absent.length]!, closing.signal)
  })
  const stopQuickRedials = redialLastRoot(options, closing.signal)
  return () => {
    stopTimer(timer)
    stopQuickRedials()
    closing.abort(new Error('the actor is shutting down'))
  }
}

/**
 * Dials a root more often for a while if it was this one's relay, or if its end has left this one alone. It may be restarting,
 * and calls are waiting.
 */
function redialLastRoot(options: RedialOptions, closing: AbortSignal): () => void {
  const { discovery, book, network } = options
  // The roots behind a lost relay go next, and must not take its place.
  const timers: { relay?: MeshTimer; other?: MeshTimer } = {}
  const unlisten = discovery.onEvent((event) => {
    if (event.type !== 'down' || event.record.parent !== undefined || endpointsOf(event.record.addrs).length === 0)
      return
    const root = event.record
    const kind = network.routes.recent.has(root.peerId) ? 'relay' : 'other'
    let dials = 0
    stopTimer(timers[kind])
    timers[kind] = startMeshInterval(discovery.state.profile.joinRetry, () => {
      const isPresent = presenceIn(discovery)
      const isNeeded = !isPresent(root) && (kind === 'relay' || !book.roots.some(isPresent))
      if (!isNeeded || dials === QUICK_REDIALS || discovery.state.banned.has(root.peerId))
        return stopTimer(timers[kind])
      dials += 1
      void redial(options, root, closing)
    })
  })
  return () => {
    unlisten()
    for (const timer of Object.values(timers)) stopTimer(timer)
  }
}

/** Returns a test of whether a root is in the mesh, perhaps under a new identity. */
export function presenceIn({ state: { registry } }: RedialOptions['discovery']): (root: KeptRoot) => boolean {
  const taken = new Set([...registry.roots()].flatMap(({ addrs }) => endpointsOf(addrs).slice(0, 1)))
  // A root that restarts with a new identity leaves its old ones in the book.
  return ({ peerId, addrs }) => registry.get(peerId) !== undefined || taken.has(endpointsOf(addrs)[0] ?? '')
}

/** Only an answer is passed on as a seed, because each failed seed causes several dials and an event. */
async function redial({ network, discovery }: RedialOptions, root: KeptRoot, closing: AbortSignal): Promise<void> {
  const { peerId, addrs } = root
  const withTimeout = <T>(dial: (signal: AbortSignal) => Promise<T>): Promise<T> =>
    withLoopTimeout(discovery.state.profile.dialTimeout, dial, { signal: closing })
  try {
    await withTimeout((signal) => network.connect(peerId, addrs, signal))
    discovery.hint([{ peerId, addrs, eager: true }])
  } catch (error) {
    if (closing.aborted) return
    areaLog('discovery').debug(`redial of ${peerId.slice(-8)} failed: ${describeError(error)}`)
    // The secret may have been rotated meanwhile.
    if (isSecretRefused(error)) discovery.report({ type: 'strange', peerId, addrs })
    if (!isOtherMember(error)) return
    for (const address of endpointsOf(addrs)) {
      const other = await withTimeout((signal) => network.dialAddress(address, signal)).catch(() => undefined)
      if (closing.aborted) return
      if (other !== undefined) return discovery.hint([{ peerId: other, addrs: [address], eager: true }])
    }
  }
}

/** A root without `listen` has a unix socket and a loopback port, and both are new at each start. */
function mayReturn({ addrs }: KeptRoot): boolean {
  return endpointsOf(addrs).length > 0 || !addrs.some((address) => address.startsWith('/unix/'))
}
