import { randomInt } from 'node:crypto'
import type { Connection, Libp2p } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { multiaddr } from '@multiformats/multiaddr'
import { firstToAnswer } from '../connections/dial-race.ts'
import type { InnerParts } from '../connections/dialling.ts'
import { loopTimeout } from '../../scopes/loop-timer.ts'
import { ipOf } from '../connections/local-interfaces.ts'
import { SEEN_PROTOCOL } from './relay.ts'

/** Milliseconds that a relay has to say so, and that whoever asked has to take it. */
export const SEEN_MS = 5_000
/** Bytes of an address. */
export const MAX_SEEN_BYTES = 128

/** Ports that Linux does not give out by itself. */
const [FIRST_PORT, LAST_PORT] = [20_000, 32_767]
/** Ports that are tried before it is given up: others may use them. */
const PORTS_TRIED = 5

/** A port of this actor, and the address at which others see it. */
export interface SeenPort {
  readonly localPort: number
  /** All interfaces, of the family by which the relay was reached. */
  readonly localAddress: string
  readonly address: string
}

/** Lets members find out at this relay what their routers make of their addresses. */
export async function tellSeen(node: Libp2p): Promise<void> {
  await node.handle(SEEN_PROTOCOL, (stream, { remoteAddr }) => {
    const signal = loopTimeout(SEEN_MS)
    void lpStream(stream)
      .write(Buffer.from(remoteAddr.toString()), { signal })
      .then(async () => await stream.close({ signal }))
      .catch((error: Error) => stream.abort(error))
  })
}

/** Ports that relays have seen, each as long as somebody uses it: a router forgets what it made of one soon after. */
export class SeenPorts {
  readonly #dial: InnerParts['transportManager']['dial']
  readonly #closing: AbortSignal
  /** By the address of the relay. */
  readonly #open = new Map<string, { users: number; readonly made: Promise<SeenPort & { connection: Connection }> }>()

  constructor({ transportManager }: InnerParts, closing: AbortSignal) {
    this.#closing = closing
    this.#dial = async (address, options) => await transportManager.dial(address, options)
  }

  /**
   * Gives a port that may be dialled from, until the work with it is done.
   *
   * @param relay an address of it that ends in its peer id
   * @throws Error when the relay cannot be reached or does not tell
   */
  async use<T>(relay: string, signal: AbortSignal, work: (port: SeenPort) => Promise<T>): Promise<T> {
    const entry = this.#open.get(relay) ?? { users: 0, made: this.#make(relay) }
    this.#open.set(relay, entry)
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
          ({ connection }) => connection.abort(new Error('it has shown its address')),
          () => {},
        )
      }
    }
  }

  async #make(relay: string): Promise<SeenPort & { connection: Connection }> {
    const signal = AbortSignal.any([this.#closing, loopTimeout(SEEN_MS)])
    const localAddress = relay.startsWith('/ip6/') ? '::' : '0.0.0.0'
    for (let tried = 1; ; tried++) {
      const localPort = randomInt(FIRST_PORT, LAST_PORT + 1)
      try {
        // its signal ends a connection that is up as well: this one is to last
        const connection = await firstToAnswer(
          [multiaddr(relay)],
          async (target, own) => await this.#dial(target, { signal: own, localAddress, localPort }),
          (late) => late.abort(new Error('it came too late')),
          signal,
        )
        return { connection, localAddress, localPort, address: await askSeen(connection, signal) }
      } catch (error) {
        const isInUse = error instanceof AggregateError && error.errors.join().includes('EADDRINUSE')
        if (tried === PORTS_TRIED || !isInUse) throw error
      }
    }
  }
}

/** The stream stays open as long as the connection: by it both ends know that this is not one to call over, nor one too many. */
async function askSeen(connection: Connection, signal: AbortSignal): Promise<string> {
  try {
    const stream = await connection.newStream(SEEN_PROTOCOL, { signal })
    const frames = lpStream(stream, { maxDataLength: MAX_SEEN_BYTES })
    return readAddress((await frames.read({ signal })).subarray())
  } catch (error) {
    connection.abort(error as Error)
    throw error
  }
}

/** @throws Error when it is not the address of a port */
export function readAddress(bytes: Uint8Array): string {
  const text = Buffer.from(bytes).toString()
  const [address] = /^\/ip[46]\/[^/]+\/tcp\/\d+/.exec(multiaddr(text).toString()) ?? []
  if (address === undefined || ipOf(address) === undefined) throw new Error(`${text} is not the address of a port`)
  return address
}
