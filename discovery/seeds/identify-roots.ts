import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { startCallingNetwork } from '../../node/network/network.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { areaLog } from '../../node/actor/log.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import type { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import type { PeerHint } from '../core/state/input.ts'
import { describeSeedFailure } from './dial-seed.ts'

/** Milliseconds that a root has to finish the handshake. */
const IDENTIFY_TIMEOUT_MS = 5_000
/** Milliseconds that the others have after the first root has answered. */
const OTHER_ROOTS_MS = 1_000

/** Learns the peer ids of the roots at addresses that lack them. An address where no member answers is logged and left out. */
export async function identifyRoots(
  addresses: readonly string[],
  secret: MeshSecrets,
  signal?: AbortSignal,
): Promise<PeerHint[]> {
  if (addresses.length === 0) return []
  const network = await startCallingNetwork({ identity: await openIdentity(), secret })
  const answered = Promise.withResolvers<void>()
  const late = new AbortController()
  const stop = signal === undefined ? late.signal : AbortSignal.any([signal, late.signal])
  const identify = async (address: string): Promise<PeerHint[]> => {
    try {
      const peerId = await withLoopTimeout(IDENTIFY_TIMEOUT_MS, (limit) => network.dialAddress(address, limit), {
        signal: stop,
      })
      answered.resolve()
      return [{ peerId, addrs: [`${address}/p2p/${peerId}`], eager: true }]
    } catch (error) {
      signal?.throwIfAborted()
      areaLog('discovery').warn(`no root of the mesh answers at ${address}: ${describeSeedFailure(error)}`)
      return []
    }
  }
  try {
    const all = Promise.all(addresses.map(identify))
    await Promise.race([answered.promise, all])
    await waitAtMost(OTHER_ROOTS_MS, all)
    late.abort(new Error(`it was still silent ${OTHER_ROOTS_MS} ms after another root had answered`))
    return (await all).flat()
  } finally {
    await network.stop()
  }
}
