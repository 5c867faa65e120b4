import { peerIdFromString } from '@libp2p/peer-id'
import { pause, waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError, InvalidArgument } from '../../node/errors/errors.ts'
import type { Network } from '../../node/network/network.ts'
import { currentScope, outsideScopes } from '../../node/scopes/cancel-scope.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import type { PeerHint } from '../core/state/input.ts'
import { profiles } from '../records/profile.ts'
import type { Discovery } from '../shell/discovery.ts'
import { isSecretRefused } from '../shell/dial-outcome.ts'
import { describeSeedFailure, dialEach, identifySeed } from './dial-seed.ts'
import type { JoinSeeds } from './join-addresses.ts'
import { resolveSeed } from './resolve-seed.ts'

/** How long `connect` waits for a sync. It then throws `MESH_UNREACHABLE`. @limit Membership */
const CONNECT_TIMEOUT_MS = 20_000
/** After the first sync, `connect` waits this long for its other addresses. @limit Internal */
const OTHER_SEEDS_MS = 500
/** The time between two checks of a sync. */
const POLL_MS = 25

/**
 * Dials seeds once, and resolves when this root has synced with one of them. A cancel point.
 *
 * @throws GreenroomError `MESH_UNREACHABLE`, with the reason for each address
 */
export async function connectSeeds(network: Network, discovery: Discovery, seeds: JoinSeeds): Promise<void> {
  const scopes = [currentScope(), discovery.life]
  const attempt = new Attempt(network, discovery)
  try {
    const finished = outsideScopes(async () => await attempt.run(seeds))
    await waitAtMost(CONNECT_TIMEOUT_MS, Promise.race([attempt.synced.promise, finished]), { scopes })
    if (!attempt.hasSynced) throw attempt.failure(discovery.mesh)
    await waitAtMost(OTHER_SEEDS_MS, finished, { scopes })
  } finally {
    attempt.close()
  }
}

/** The dials and syncs of one `connect`. */
class Attempt {
  readonly synced = Promise.withResolvers<void>()
  hasSynced = false
  readonly #network: Network
  readonly #discovery: Discovery
  readonly #closing = new AbortController()
  /** By address: why it has not led to a sync so far. */
  readonly #reasons = new Map<string, string>()

  constructor(network: Network, discovery: Discovery) {
    this.#network = network
    this.#discovery = discovery
  }

  /** Never rejects. */
  async run({ hints, places }: JoinSeeds): Promise<void> {
    await Promise.all([
      dialEach(hints, async (hint) => await this.#tryAddress(hint.addrs.join(', '), () => this.#dialHint(hint))),
      ...places.map(async (place) => await this.#tryPlace(place)),
    ])
  }

  close(): void {
    this.#closing.abort(new Error('connect has ended'))
  }

  failure(mesh: string): GreenroomError {
    const lines = [...this.#reasons].map(([address, why]) => `\n  ${address}: ${why}`)
    return new GreenroomError(
      'MESH_UNREACHABLE',
      `could not connect to another root of mesh '${mesh}':${lines.join('')}`,
    )
  }

  /** A root that started alone has the profile `loopback`, whose timeout is too short for another machine. */
  get #dialTimeout(): number {
    return Math.max(this.#discovery.state.profile.dialTimeout, profiles.lan.dialTimeout)
  }

  async #tryPlace(place: string): Promise<void> {
    this.#reasons.set(place, `the name was not resolved within ${CONNECT_TIMEOUT_MS} ms`)
    try {
      const addresses = await resolveSeed(place)
      this.#reasons.delete(place)
      await dialEach(addresses, async (address) => await this.#tryAddress(address, () => this.#dialAddress(address)))
    } catch (error) {
      this.#reasons.set(place, describeSeedFailure(error))
    }
  }

  async #tryAddress(address: string, dial: () => Promise<PeerHint>): Promise<void> {
    try {
      this.#reasons.set(address, 'no answer')
      const hint = await dial()
      const isSelf = hint.peerId === this.#network.peerId
      this.#reasons.set(
        address,
        isSelf ? 'it leads to this root itself' : `it answered, but did not sync within ${CONNECT_TIMEOUT_MS} ms`,
      )
      if (!isSelf) await this.#sync(hint)
    } catch (error) {
      this.#reasons.set(address, describeSeedFailure(error))
    }
  }

  async #dialAddress(address: string): Promise<PeerHint> {
    const peerId = await identifySeed(this.#network, address, this.#dialTimeout, this.#closing.signal)
    return { peerId, addrs: [address], eager: true }
  }

  async #dialHint(hint: PeerHint): Promise<PeerHint> {
    const { peerId, addrs } = hint
    if (peerId === this.#network.peerId) return hint
    checkPeerId(peerId)
    try {
      const dial = (signal: AbortSignal) => this.#network.connect(peerId, addrs, signal)
      await withLoopTimeout(this.#dialTimeout, dial, { signal: this.#closing.signal })
    } catch (error) {
      // The secret may have been rotated. This fetches the new one in the background.
      if (isSecretRefused(error)) this.#discovery.report({ type: 'strange', peerId, addrs })
      throw error
    }
    return hint
  }

  async #sync(hint: PeerHint): Promise<void> {
    const discovery = this.#discovery
    const { peerId } = hint
    const { registry, links } = discovery.state
    // A root that is listed already is in this mesh, and may never become a neighbour.
    const wasListed = registry.get(peerId) !== undefined && !links.has(peerId)
    const isSynced = (): boolean => registry.get(peerId) !== undefined && (links.get(peerId)?.isSynced ?? wasListed)
    while (!isSynced()) {
      this.#closing.signal.throwIfAborted()
      discovery.hint([hint])
      discovery.feed({ type: 'pull', peerId })
      await pause(POLL_MS, {})
    }
    this.hasSynced = true
    this.synced.resolve()
  }
}

function checkPeerId(peerId: string): void {
  try {
    peerIdFromString(peerId)
  } catch {
    // libp2p's message is about multibase decoders.
    throw new InvalidArgument('its peer id is malformed: copy the whole address, or leave out the /p2p/ part')
  }
}
