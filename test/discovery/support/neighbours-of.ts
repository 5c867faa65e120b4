import { Neighbours } from '../../../discovery/shell/neighbours.ts'
import { newTraffic } from '../../../discovery/shell/traffic.ts'
import type { Network } from '../../../node/network/network.ts'

/**
 * Neighbours of a host, with what happens to them in words.
 *
 * @param onMessage what it does about each message
 */
export function neighboursOf(
  network: Network,
  onMessage: (peer: string) => void = () => {},
): { neighbours: Neighbours; heard: string[] } {
  const heard: string[] = []
  const neighbours = new Neighbours(network, newTraffic(), {
    onEarly: () => heard.push('early'),
    onStream: () => heard.push('stream'),
    onConnected: () => heard.push('connected'),
    onDisconnected: () => heard.push('disconnected'),
    onMessage: (peer, message) => {
      heard.push(String(message))
      onMessage(peer)
    },
    onViolation: (_, error) => heard.push(error.message),
  })
  return { neighbours, heard }
}
