import { describeError } from '../../node/errors/errors.ts'
import { startCallingNetwork } from '../../node/network/network.ts'
import { openIdentity } from '../../node/network/security/identity.ts'
import { areaLog } from '../../node/actor/log.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import type { MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import type { PeerHint } from '../core/state/input.ts'

/** Milliseconds that a root has to finish the handshake. */
const IDENTIFY_TIMEOUT_MS = 5_000

/** Learns the peer ids of the roots at addresses that lack them. An address where no member answers is logged and left out. */
export async function identifyRoots(
  addresses: readonly string[],
  secret: MeshSecrets,
  signal?: AbortSignal,
): Promise<PeerHint[]> {
  if (addresses.length === 0) return []
  const network = await startCallingNetwork({ identity: await openIdentity(), secret })
  const identify = async (address: string): Promise<PeerHint[]> => {
    try {
      const peerId = await withLoopTimeout(IDENTIFY_TIMEOUT_MS, (limit) => network.dialAddress(address, limit), {
        signal,
      })
      return [{ peerId, addrs: [`${address}/p2p/${peerId}`], eager: true }]
    } catch (error) {
      signal?.throwIfAborted()
      areaLog('discovery').warn(`no root of the mesh answers at ${address}: ${describeError(error)}`)
      return []
    }
  }
  try {
    return (await Promise.all(addresses.map(identify))).flat()
  } finally {
    await network.stop()
  }
}
