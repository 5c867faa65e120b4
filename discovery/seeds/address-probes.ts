import { createSocket } from 'node:dgram'
import { isIPv6 } from 'node:net'
import { ipOf } from '../../node/network/connections/local-interfaces.ts'
import type { Network } from '../../node/network/network.ts'
import { outsideScopes } from '../../node/scopes/cancel-scope.ts'

/** Peers that are dialled again to test whether this machine has moved. @limit Internal */
const MAX_TESTED_PEERS = 3

/** Whether an address was removed from this machine. It costs the same with any number of interfaces, and sends nothing. */
export async function isRemoved(ip: string): Promise<boolean> {
  const socket = createSocket(isIPv6(ip) ? 'udp6' : 'udp4').unref()
  const error = await new Promise<NodeJS.ErrnoException | undefined>((resolve) => {
    socket.once('error', resolve)
    socket.bind({ address: ip, port: 0, exclusive: true }, () => resolve(undefined))
  })
  socket.close()
  return error?.code === 'EADDRNOTAVAIL'
}

/** Whether a peer that is connected through a missing address can be dialled from one of the others. Never rejects. */
export async function hasOtherRoute(
  network: Pick<Network, 'ends' | 'dialAgain'>,
  missing: string,
  others: readonly string[],
): Promise<boolean> {
  const remote = network.ends.from(missing).filter(({ remoteAddr }) => ipOf(remoteAddr.toString()) !== missing)
  const tested = remote.slice(0, MAX_TESTED_PEERS)
  try {
    await outsideScopes(async () => await Promise.any(tested.map(async (old) => await network.dialAgain(old))))
  } catch {
    // No peer has answered, so the old connections are still the best hope.
    return false
  }
  // The link may have come back during the dial.
  const moved = others.flatMap((ip) => network.ends.from(ip))
  return moved.some(({ remotePeer }) => tested.some((old) => old.remotePeer.equals(remotePeer)))
}
