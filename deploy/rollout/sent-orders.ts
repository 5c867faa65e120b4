import type { HostRef } from '../policy/plan.ts'
import type { Ordered } from './events.ts'

/** The order that one host was sent. */
export interface SentOrder {
  readonly host: HostRef
  readonly release: Ordered
  /** Set if this host runs the release command. It stays `running` if that fails. */
  command?: 'running' | 'done'
  /** Set if the host had no room for the release. */
  isVoid?: true
}

/** The orders of one rollout. Its progress is derived from them, so an order that becomes void leaves nothing to undo. */
export class SentOrders {
  readonly #orders = new Map<HostRef, SentOrder>()

  /** The orders that are not void, the earliest first. */
  get valid(): SentOrder[] {
    return [...this.#orders.values()].filter(({ isVoid }) => isVoid !== true)
  }

  /** Whether the release command has succeeded. Its effects stay, even if its order has become void. */
  get hasRunCommand(): boolean {
    return this.#orders.values().some(({ command }) => command === 'done')
  }

  add(host: HostRef, release: Ordered): SentOrder {
    const order = { host, release }
    this.#orders.set(host, order)
    return order
  }

  isInCommand(host: HostRef): boolean {
    return this.#orders.get(host)?.command === 'running'
  }

  /** Makes a host's order void, if it was sent one. */
  markVoid(host: HostRef): void {
    const order = this.#orders.get(host)
    if (order !== undefined) order.isVoid = true
  }
}
