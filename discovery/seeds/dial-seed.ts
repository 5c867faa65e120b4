import { mapConcurrently } from '../../node/async/map-concurrently.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError } from '../../node/errors/errors.ts'
import { ipOf, localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { localNetworkAdvice } from '../../node/network/connections/local-network.ts'
import type { Network } from '../../node/network/network.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { isOtherMember, isSecretRefused, outcomeOf } from '../shell/dial-outcome.ts'
import { FOREIGN_PEER, isForeignPeer } from '../shell/foreign-peer.ts'

/** Seeds that are dialled at once, and the milliseconds after which a silent one makes room for the next. */
const DIALS = 4
const HEAD_START_MS = 150
/** Dials of another machine's address that leads back to this root. A load balancer may choose another root next time. */
const SELF_DIALS = 8

/** Calls `dial` for each seed, a few at a time. Silent seeds do not hold up the rest. `dial` must not reject. */
export async function dialEach<Seed, Result>(
  seeds: readonly Seed[],
  dial: (seed: Seed) => Promise<Result>,
): Promise<Result[]> {
  const dials: Promise<Result>[] = []
  await mapConcurrently(seeds, DIALS, async (seed) => {
    dials.push(dial(seed))
    await waitAtMost(HEAD_START_MS, dials.at(-1))
  })
  return await Promise.all(dials)
}

/** Dials an address without a peer id, and returns the peer id of the member there, which may be this root's own. */
export async function identifySeed(
  network: Pick<Network, 'dialAddress' | 'peerId'>,
  address: string,
  timeoutMs: number,
  signal: AbortSignal,
): Promise<string> {
  const tries = isLocal(address) ? 1 : SELF_DIALS
  const identify = async (limit: AbortSignal): Promise<string> => {
    for (let tried = 0; tried < tries; tried++) {
      try {
        return await network.dialAddress(address, limit)
      } catch (error) {
        // libp2p does not connect a node with itself. Only its message says so: the error's name has other causes too.
        if (!(error instanceof Error && /dial self/i.test(error.message))) throw error
      }
    }
    return network.peerId
  }
  return await withLoopTimeout(timeoutMs, identify, { signal })
}

/** Whether an address is one of this machine's. Debian gives the host's name 127.0.1.1, which no interface lists. */
export function isLocal(address: string): boolean {
  return address.startsWith('/ip4/127.') || localInterfaces().has(ipOf(address) ?? '')
}

/** Whether a failed dial shows that no root of the mesh is at an address. Silence does not. */
export function isNobodyThere(error: unknown): boolean {
  return outcomeOf(error) === 'refused' || isForeignPeer(error)
}

/** Says why the dial of a seed failed, and what to do. */
export function describeSeedFailure(error: unknown): string {
  if (isForeignPeer(error)) return FOREIGN_PEER
  if (isOtherMember(error)) return 'a member with another peer id answers there: leave out the /p2p/ part'
  if (isSecretRefused(error))
    return 'the handshake failed: either it is not greenroom, or its mesh has another secret. Give both sides the same secret'
  if (outcomeOf(error) === 'refused') return "nothing listens there: start a root with that port in 'listen'"
  return describeError(error) + localNetworkAdvice(error)
}
