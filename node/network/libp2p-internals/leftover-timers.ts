import { warnMissing } from './warn-missing.ts'

/** Private fields of `libp2p` and `@libp2p/gossipsub`. */
interface NodeFields {
  components?: { addressManager?: { _updatePeerStoreAddresses?: { (): void; stop?(): void } } }
  services?: { gossip?: { isStarted(): boolean; status?: { heartbeatTimeout?: NodeJS.Timeout } } }
}

const CONSEQUENCE = 'the process may exit a second late'

/** Clears two timers that outlive `node.stop()`. Each would keep the process alive for up to a second. */
export function clearLeftoverTimers(node: object): void {
  const { components, services } = node as NodeFields
  const addresses = components?.addressManager
  if (addresses?._updatePeerStoreAddresses?.stop === undefined)
    warnMissing('addressManager._updatePeerStoreAddresses', CONSEQUENCE)
  else {
    addresses._updatePeerStoreAddresses.stop()
    // Closing the listeners would start the timer again.
    addresses._updatePeerStoreAddresses = Object.assign(() => {}, { stop: () => {} })
  }
  if (services?.gossip?.isStarted() !== true) return
  const heartbeat = services.gossip.status?.heartbeatTimeout
  if (heartbeat === undefined) warnMissing('gossip.status.heartbeatTimeout', CONSEQUENCE)
  clearTimeout(heartbeat)
}
