import { randomInt } from 'node:crypto'
import type { Connection, Libp2p } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { firstToAnswer } from '../connections/dial-race.ts'
import type { Libp2pComponents } from '../connections/dialling.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { ipOf } from '../connections/local-interfaces.ts'
import { OBSERVED_ADDRESS_PROTOCOL } from '../connections/duplicate-connections.ts'

/** Timeout in milliseconds for an observed-address request, on both sides. @limit Protocol */
const SEEN_MS = 5_000
/** Maximum bytes in an address. @limit Protocol */
export const MAX_SEEN_BYTES = 128

/** Below Linux's ephemeral port range. */
const [FIRST_PORT, LAST_PORT] = [20_000, 32_767]
/** Random ports to try, since some may be in use. */
const PORTS_TRIED = 5

/** A local port and its address as observed by a relay. */
export interface ObservedPort {
  readonly localPort: number
  /** All interfaces, of the family by which the relay was reached. */
  readonly localAddress: string
  readonly address: string
}

/** Serves observed-address requests, so that members can learn their address outside their NAT. */
export async function serveObservedAddress(node: Libp2p): Promise<void> {
  await node.handle(OBSERVED_ADDRESS_PROTOCOL, (stream, { remoteAddr }) => {
    void withLoopTimeout(SEEN_MS, async (signal) => {
      await lpStream(stream).write(Buffer.from(remoteAddr.toString()), { signal })
      await stream.close({ signal })
    }).catch((error: Error) => stream.abort(error))
  })
}

/** Keeps each observed port connected to its relay while in use, because a NAT soon forgets an idle mapping. */
export class ObservedPorts {
  readonly #dial: Libp2pComponents['transportManager']['dial']
  readonly #closing: AbortSignal
  /** By the address of the relay. */
  readonly #open = new Map<
    string,
    { users: number; readonly made: Promise<ObservedPort & { connection: Connection }> }
  >()

  constructor({ transportManager }: Libp2pComponents, closing: AbortSignal) {
    this.#closing = closing
    this.#dial = async (address, options) => await transportManager.dial(address, options)
  }

  /**
   * Runs `work` with a port to dial from.
   *
   * @param relay its address, ending in its peer id
   * @throws Error when the relay is unreachable or does not answer
   */
  async use<T>(relay: string, signal: AbortSignal, work: (port: ObservedPort) => Promise<T>): Promise<T> {
    const entry = this.#open.getOrInsertComputed(relay, () => ({
      users: 0,
      made: withLoopTimeout(SEEN_MS, (limit) => this.#make(relay, limit), { signal: this.#closing }),
    }))
    entry.users += 1
    try {
      const port = await entry.made
      signal.throwIfAborted()
      return await work(port)
    } finally {
      entry.users -= 1
      if (entry.users === 0) {
        this.#open.delete(relay)
        entry.made.then(
          ({ connection }) => connection.abort(new Error('the observed port is no longer needed')),
          () => {},
        )
      }
    }
  }

  async #make(relay: string, signal: AbortSignal): Promise<ObservedPort & { connection: Connection }> {
    const localAddress = relay.startsWith('/ip6/') ? '::' : '0.0.0.0'
    for (let tried = 1; ; tried++) {
      const localPort = randomInt(FIRST_PORT, LAST_PORT + 1)
      try {
        // A dial's signal also aborts the established connection. firstToAnswer detaches it on success.
        const connection = await firstToAnswer(
          [multiaddr(relay)],
          async (target, own) => await this.#dial(target, { signal: own, localAddress, localPort }),
          (late) => late.abort(new Error('the dial completed after its timeout')),
          signal,
        )
        return { connection, localAddress, localPort, address: await askSeen(connection, signal) }
      } catch (error) {
        const isInUse =
          error instanceof AggregateError &&
          error.errors.some((one?: NodeJS.ErrnoException) => one?.code === 'EADDRINUSE')
        if (tried === PORTS_TRIED || !isInUse) throw error
      }
    }
  }
}

/** The stream stays open as a marker: neither side uses this connection for calls or closes it as a duplicate. */
async function askSeen(connection: Connection, signal: AbortSignal): Promise<string> {
  try {
    const stream = await connection.newStream(OBSERVED_ADDRESS_PROTOCOL, { signal })
    const frames = lpStream(stream, { maxDataLength: MAX_SEEN_BYTES })
    return readAddress((await frames.read({ signal })).subarray())
  } catch (error) {
    connection.abort(error as Error)
    throw error
  }
}

/** @throws Error unless the bytes hold an IP and TCP multiaddr */
export function readAddress(bytes: Uint8Array): string {
  const text = Buffer.from(bytes).toString()
  const [address] = /^\/ip[46]\/[^/]+\/tcp\/\d+/.exec(multiaddr(text).toString()) ?? []
  if (address === undefined || ipOf(address) === undefined) throw new Error(`${text} is not a valid TCP address`)
  return address
}
