import type { Socket } from 'node:net'
import type { ParentMessage, PrepareMessage } from './boot-message.ts'
import type { Carrier, CarrierEvents } from './carrier.ts'
import type { StartMethod } from '../events/start-method.ts'
import { isInspected } from './node-options.ts'
import { type CarrierOptions, startProcess } from './process-carrier.ts'
import { startThread } from './thread-carrier.ts'
import { WarmPool } from './warm-pool.ts'

/** The interface of {@link Carriers}, which the in-process test mesh replaces. */
export type CarrierStarter = Pick<Carriers, 'start' | 'tell'> & Partial<Pick<Carriers, 'passSocket' | 'pool'>>

/** Starts processes, warm processes and threads for an actor's children. */
export class Carriers {
  readonly pool: WarmPool
  readonly #started = new Set<Carrier>()
  readonly #byPeer = new Map<string, Carrier>()

  /** @param prepare returns the first message for a warm process */
  constructor(prepare: () => Omit<PrepareMessage, 'type'>, warmActors: number) {
    this.pool = new WarmPool(warmActors, () => ({ type: 'prepare', ...prepare() }))
  }

  /** `warm` falls back to a new process if none is idle. */
  start(method: StartMethod, options: CarrierOptions, events: CarrierEvents): Carrier {
    let peer = ''
    const carrier = this.#begin(method, options, {
      ...events,
      onMessage: (message) => {
        if (message.type === 'identified' && !carrier.gone) {
          peer = message.id
          this.#byPeer.set(peer, carrier)
        }
        events.onMessage(message)
      },
      onExit: (how, code, signal) => {
        this.#started.delete(carrier)
        this.#byPeer.delete(peer)
        events.onExit(how, code, signal)
      },
    })
    this.#started.add(carrier)
    return carrier
  }

  /** Sends a message to all children and warm processes. */
  tell(message: ParentMessage): void {
    for (const carrier of this.#started) carrier.send(message)
    this.pool.tell(message)
  }

  /** Sends a socket down a route of peer ids that starts at a child. Returns false if that child cannot take it. */
  passSocket(socket: Socket, [child = '', ...below]: readonly string[]): boolean {
    return this.#byPeer.get(child)?.sendSocket?.(socket, below) ?? false
  }

  #begin(method: StartMethod, options: CarrierOptions, events: CarrierEvents): Carrier {
    if (method === 'thread') return startThread(options, events)
    const warm = method === 'warm' && !isInspected(options.name) ? this.pool.take(events) : undefined
    return warm ?? startProcess(options, events)
  }
}
