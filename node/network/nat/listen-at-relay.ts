import { multiaddr } from '@multiformats/multiaddr'
import type { InnerParts } from '../connections/dialling.ts'
import type { RelayListener } from './relay-listener.ts'
import { relayedBy } from './relay.ts'

/**
 * Takes a reservation at a relay. Each relay keeps one listener, however often this is called.
 *
 * @param relay the relay's address, with its peer id
 * @throws Error when the relay refuses or does not answer
 */
export async function listenAt({ transportManager, loadRelay }: InnerParts, relay: string): Promise<void> {
  await loadRelay?.()
  const { RelayListener } = await import('./relay-listener.ts')
  const peer = relay.slice(relay.lastIndexOf('/p2p/'))
  const find = (): RelayListener | undefined =>
    transportManager
      .getListeners()
      .filter((listener) => listener instanceof RelayListener)
      .find((listener) => listener.relay.endsWith(peer))
  const address = multiaddr(relayedBy(relay))
  await (find()?.listen(address) ?? transportManager.listen([address]))
  const failure = find()?.failure
  if (failure !== undefined) throw failure
}
