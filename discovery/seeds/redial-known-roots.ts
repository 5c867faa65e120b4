import { endpointsOf } from '../../node/network/connections/multiaddrs.ts'
import type { Network } from '../../node/network/network.ts'
import { stopTimer } from '../../node/scopes/clock.ts'
import { type MeshTimer, startMeshInterval } from '../../node/scopes/mesh-clock.ts'
import type { PeerHint } from '../core/state/input.ts'
import { presenceIn } from '../core/swim/lost-roots.ts'
import type { Discovery } from '../shell/discovery.ts'
import { identifySeed } from './dial-seed.ts'

/** Dials of a lost relay, or of the root whose end has left this one alone, one each second in the profile `lan`. @limit Internal */
export const QUICK_REDIALS = 30

export interface RedialOptions {
  readonly network: Pick<Network, 'dialAddress' | 'peerId' | 'routes'>
  readonly discovery: Pick<Discovery, 'dial' | 'hint' | 'onEvent' | 'state'>
}

/**
 * Finds a restarted root sooner than the core's redials, and also under a new identity. Returns a stop function.
 *
 * A root is dialled more often for a while if it was this one's relay, or if its end has left this one alone, because calls
 * are waiting.
 */
export function redialKnownRoots(options: RedialOptions): () => void {
  const { discovery, network } = options
  const { state } = discovery
  const closing = new AbortController()
  // The roots behind a lost relay go next, and must not take its place.
  const timers: { relay?: MeshTimer; other?: MeshTimer } = {}
  const redialQuickly = (root: PeerHint): void => {
    const kind = network.routes.recent.has(root.peerId) ? 'relay' : 'other'
    let dials = 0
    stopTimer(timers[kind])
    timers[kind] = startMeshInterval(state.profile.joinRetry, () => {
      const isPresent = presenceIn(state)
      const isNeeded = !isPresent(root) && (kind === 'relay' || !state.remembered.some(isPresent))
      if (!isNeeded || dials === QUICK_REDIALS || state.banned.has(root.peerId)) return stopTimer(timers[kind])
      dials += 1
      void discovery.dial(root.peerId, root.addrs, state.profile.dialTimeout)
    })
  }
  const unlisten = discovery.onEvent((event) => {
    if (event.type === 'replaced') void meetSuccessor(options, event, closing.signal)
    if (event.type === 'down' && event.record.parent === undefined && endpointsOf(event.record.addrs).length > 0)
      redialQuickly(event.record)
  })
  return () => {
    unlisten()
    for (const timer of Object.values(timers)) stopTimer(timer)
    closing.abort(new Error('the actor is shutting down'))
  }
}

/** Makes a seed of the member that has taken the address of an absent root. */
async function meetSuccessor(
  { network, discovery }: RedialOptions,
  root: PeerHint,
  signal: AbortSignal,
): Promise<void> {
  const { state } = discovery
  // A seed's peer id may be the user's choice.
  if (state.dials.has(root.peerId) || presenceIn(state)(root)) return
  for (const address of endpointsOf(root.addrs)) {
    // The next redial tries again.
    const other = await identifySeed(network, address, state.profile.dialTimeout, signal).catch(() => undefined)
    if (signal.aborted) return
    if (other !== undefined) return discovery.hint([{ peerId: other, addrs: [address], eager: true }])
  }
}
