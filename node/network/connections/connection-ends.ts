import type { Connection, Libp2p } from '@libp2p/interface'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { abortIfReplaced } from './unresponsive-connections.ts'
import { ownIpOf } from '../libp2p-internals/connection-fields.ts'
import { ipOf } from './local-interfaces.ts'
import { isRelayed, isExternalAddress } from './multiaddrs.ts'

/** Watches the local and remote addresses of connections, and aborts connections whose address is gone. */
export class ConnectionEnds {
  readonly #node: Libp2p

  constructor(node: Libp2p) {
    this.#node = node
  }

  /** Whether any listen address or connection reaches beyond this machine. */
  leadOutside(): boolean {
    return [...this.#node.getMultiaddrs(), ...this.#node.getConnections().map(({ remoteAddr }) => remoteAddr)].some(
      (address) => isExternalAddress(address.toString()),
    )
  }

  /** Calls back at the first connection or listen address beyond this machine. The returned function unsubscribes. */
  onceOutside(listener: () => void): () => void {
    const notify = (): void => {
      unlink()
      listener()
    }
    const onOpen = ({ detail }: CustomEvent<Connection>): void => {
      if (isExternalAddress(detail.remoteAddr.toString())) notify()
    }
    // A relay reservation may arrive after the actor has started.
    const unlisten = this.onListening(() => {
      if (this.leadOutside()) notify()
    })
    const unlink = (): void => {
      unlisten()
      this.#node.removeEventListener('connection:open', onOpen)
    }
    this.#node.addEventListener('connection:open', onOpen)
    return unlink
  }

  /** The connections with this local IP address. */
  from(ip: string): Connection[] {
    return this.#node.getConnections().filter((connection) => ownIpOf(connection) === ip)
  }

  /** Aborts connections whose local IP address is gone, and returns their number. TCP would retry for 15 minutes. */
  abortStranded(gone: ReadonlySet<string>): number {
    const stranded = this.#node.getConnections().filter((connection) => gone.has(ownIpOf(connection) ?? ''))
    for (const connection of stranded)
      connection.abort(new Error('this machine no longer has the address of the connection'))
    return stranded.length
  }

  /** Aborts the connections to a peer whose remote address it no longer has. */
  abortAt(peer: string, isGone: (address: string) => boolean): void {
    for (const connection of this.#of(peer))
      if (isGone(connection.remoteAddr.toString()))
        connection.abort(new Error('the peer no longer has the address of the connection'))
  }

  /**
   * Probes a peer's older connections when it connects from a new IP address, because it may have moved. Returns a
   * function that stops watching.
   */
  watchMoves(withinMs: number): () => void {
    const onOpen = ({ detail: opened }: CustomEvent<Connection>): void => {
      const from = ipOf(opened.remoteAddr.toString())
      if (from === undefined || !isExternalAddress(opened.remoteAddr.toString())) return
      const others = this.#of(opened.remotePeer.toString()).filter(({ remoteAddr }) => {
        const ip = ipOf(remoteAddr.toString())
        return ip !== undefined && ip !== from && isExternalAddress(remoteAddr.toString())
      })
      for (const older of others) void outsideScopes(async () => await abortIfReplaced(older, opened, withinMs))
    }
    this.#node.addEventListener('connection:open', onOpen)
    return () => this.#node.removeEventListener('connection:open', onOpen)
  }

  /** Calls back when a relayed peer gains a direct connection. */
  onDirect(listener: (peer: string) => void): void {
    this.#node.addEventListener('connection:open', ({ detail: { remoteAddr, remotePeer } }) => {
      // Most connections are a peer's first.
      const all = this.#node.getConnections(remotePeer)
      if (all.length < 2 || isRelayed(remoteAddr.toString())) return
      if (all.some((other) => isRelayed(other.remoteAddr.toString()))) setImmediate(listener, remotePeer.toString())
    })
  }

  /** Calls back when a listener opens or closes, as relay listeners do. */
  onListening(listener: () => void): () => void {
    this.#node.addEventListener('transport:listening', listener)
    this.#node.addEventListener('transport:close', listener)
    return () => {
      this.#node.removeEventListener('transport:listening', listener)
      this.#node.removeEventListener('transport:close', listener)
    }
  }

  #of(peer: string): Connection[] {
    return this.#node.getConnections().filter(({ remotePeer }) => remotePeer.toString() === peer)
  }
}
