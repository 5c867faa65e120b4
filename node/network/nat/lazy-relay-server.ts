import { type Libp2p, start } from '@libp2p/interface'
import type { CircuitRelayService } from '@libp2p/circuit-relay-v2'
import type { ServerComponents } from './circuit-relay.ts'

/**
 * Returns a function that makes a node relay for all members. A root with an open port already relays for its machine.
 * Any other loads the relay then.
 *
 * @param relays whether it was started as a relay for all members
 */
export function relayingForAll(node: () => Libp2p, components: ServerComponents, relays: boolean): () => Promise<void> {
  const begin = async (): Promise<void> => {
    const [{ relayService }, { waiveReservations }, { serveObservedAddress }] = await Promise.all([
      import('./circuit-relay.ts'),
      import('../libp2p-internals/relay-server.ts'),
      import('./observed-ports.ts'),
    ])
    const running = node().services['relay'] as CircuitRelayService | undefined
    const server = running ?? relayService()(components)
    waiveReservations(server)
    await start(server)
    if (!relays) await serveObservedAddress(node())
  }
  let begun: Promise<void> | undefined
  return async () => {
    // A failure is not kept, because loading needs a free file descriptor.
    begun ??= begin().catch((error: unknown) => {
      begun = undefined
      throw error
    })
    await begun
  }
}
