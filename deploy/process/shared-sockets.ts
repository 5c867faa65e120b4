import type { AddressInfo } from 'node:net'
import type { Listener, SocketHandle } from '../preload/messages.ts'

/**
 * The listening sockets of one deployment. The root holds them open and never accepts, so that connections wait in the
 * kernel's queue while no instance does.
 */
export class SharedSockets {
  readonly #held = new Map<string, { readonly address: AddressInfo; readonly handle: SocketHandle }>()

  /** By key. */
  addresses(): Record<string, AddressInfo> {
    return Object.fromEntries([...this.#held].map(([key, { address }]) => [key, address]))
  }

  ports(): number[] {
    return [...this.#held.values()].map(({ address }) => address.port)
  }

  handleOf(key: string): SocketHandle | undefined {
    return this.#held.get(key)?.handle
  }

  add({ key, address }: Listener, handle: SocketHandle): void {
    // With `reusePort`, two instances can each have bound one.
    if (this.#held.has(key)) handle.close()
    else this.#held.set(key, { address, handle })
  }

  /** A closed socket refuses connections once the instances have closed it too. */
  closeExcept(keys: ReadonlySet<string> = new Set()): void {
    for (const [key, { handle }] of this.#held) {
      if (keys.has(key)) continue
      handle.close()
      this.#held.delete(key)
    }
  }
}
