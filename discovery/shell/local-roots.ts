import { isRelayed } from '../../node/network/connections/multiaddrs.ts'
import { isRunning } from '../../node/system/platform.ts'
import type { ActorRecord } from '../records/record.ts'
import type { Entry } from '../rendezvous/rendezvous.ts'

/** Milliseconds before each look for the process of a dead root. Its sockets close before it has exited. */
const EXIT_CHECKS_MS = [0, 20, 100, 500]

interface LocalRoot extends Pick<Entry, 'pid' | 'startedAt'> {
  /** When its process was seen running, in milliseconds since 1970. */
  readonly seenAt: number
}

/** The roots that run on this machine. They are dialled without a relay, and the system tells when they have exited. */
export class LocalRoots {
  readonly #isRegistered: (peerId: string) => boolean
  readonly #roots = new Map<string, LocalRoot>()
  /** A watch checks the process of an entry in full only when it reads the file. */
  readonly #seenAt = new WeakMap<Entry, number>()
  readonly #timers = new Set<NodeJS.Timeout>()

  constructor(isRegistered: (peerId: string) => boolean) {
    this.#isRegistered = isRegistered
  }

  /** Takes the rendezvous entries. A dead root's entry disappears before its record, so registered roots are kept. */
  update(entries: readonly Entry[]): void {
    for (const peerId of this.#roots.keys()) if (!this.#isRegistered(peerId)) this.#roots.delete(peerId)
    for (const entry of entries) {
      const seenAt = this.#seenAt.get(entry) ?? Date.now()
      this.#seenAt.set(entry, seenAt)
      this.#roots.set(entry.peerId, { pid: entry.pid, startedAt: entry.startedAt, seenAt })
    }
  }

  /**
   * The addresses at which to dial a peer. One of this machine needs no relay, and only its own address refuses at once
   * when it has died. A child's unix socket is tried first anyway.
   *
   * @param root the peer's root, if it is known
   */
  dialable(peerId: string, addresses: readonly string[], root: string | undefined, ownRoot: string): readonly string[] {
    const direct = addresses.filter((address) => !isRelayed(address))
    const isInLocalTree = root === ownRoot || this.#roots.has(root ?? '')
    const isLocal = this.#roots.has(peerId) || (isInLocalTree && direct.some((address) => address.includes('/tcp/')))
    return isLocal && direct.length > 0 ? direct : addresses
  }

  /** Calls back if a root that was declared dead ran on this machine, and its process is gone. */
  confirmExit({ peerId, inc }: ActorRecord, onExit: () => void): void {
    const root = this.#roots.get(peerId)
    // An incarnation that began later is another process, perhaps on another machine.
    if (root === undefined || inc > root.seenAt) return
    const check = ([ms, ...later]: readonly number[]): void => {
      if (ms === undefined) return
      const timer = setTimeout(() => {
        this.#timers.delete(timer)
        if (isRunning(root.pid, root.startedAt)) check(later)
        else onExit()
      }, ms)
      this.#timers.add(timer.unref())
    }
    check(EXIT_CHECKS_MS)
  }

  close(): void {
    for (const timer of this.#timers) clearTimeout(timer)
  }
}
