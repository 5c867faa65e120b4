import type { Connection } from '@libp2p/interface'

/** Peers of which an actor remembers the last route. @limit Internal */
export const MAX_REMEMBERED_ROUTES = 4_096

/** A search that found no route. */
export interface Failure {
  /** Names both ends, the cause and the cure. */
  readonly text: string
  /** Whether a relay has a connection to the peer, or could not tell. */
  readonly mayBeAlive: boolean
  /** Whether a wider search would ask further relays. */
  readonly isPartial?: boolean
  /** Whether the search began just after a direct connection had closed. Among busy relays it ends much later. */
  readonly isAfterClose?: boolean
  /** The peer ids of the relays that were asked. */
  readonly asked?: readonly string[]
}

/** A search's result is undefined if the peer is not a living actor of the mesh. */
export type Found = Connection | Failure | undefined

/** The results of the attempts that callers share. One of each kind runs at a time. */
interface Results {
  /** A dial that waits for a busy peer. */
  redial: Connection
  /** A dial that ignores open connections. */
  newDial: Connection
  search: Found
  /** The rest of a search after the peer's port has refused. */
  refusalCheck: Found
}

/** What an actor knows of its dials of one peer, and of its routes to it. Times are those of `performance.now()`. */
export class PeerRecord {
  readonly running = new Map<keyof Results, Promise<unknown>>()
  /** The attempts that were accepted, and wait for the peer's handshake. */
  accepted = 0
  /** Resolves when its idle connection has closed, or is to stay. */
  pause: Promise<void> | undefined
  /** Direction and relay of the on-demand connections that are about to open. */
  readonly expected = new Set<string>()
  /** How its last connection had come about, and when that closed. */
  lastRoute: { readonly kind: 'local' | 'dialled' | 'indirect'; readonly closedAt: number } | undefined
  /** Its last search, if that has failed and it has not been connected since. */
  failure: (Failure & { readonly at: number }) | undefined

  get isIdle(): boolean {
    return this.running.size === 0 && this.accepted === 0 && this.pause === undefined
  }

  /** Joins the running attempt of a kind, or starts one. */
  share<Kind extends keyof Results>(kind: Kind, start: () => Promise<Results[Kind]>): Promise<Results[Kind]> {
    const attempt = this.running.getOrInsertComputed(kind, () => start().finally(() => this.running.delete(kind)))
    return attempt as Promise<Results[Kind]>
  }
}

/** The records by peer. It forgets the idle ones that were used longest ago. */
export class PeerRecords {
  readonly #records = new Map<string, PeerRecord>()

  find(peer: string): PeerRecord | undefined {
    return this.#records.get(peer)
  }

  /** Returns a peer's record, which it makes if necessary. Do not keep an idle record across an `await`. */
  of(peer: string): PeerRecord {
    const record = this.#records.get(peer) ?? new PeerRecord()
    this.#records.delete(peer)
    for (const [oldest, { isIdle }] of this.#records) {
      if (this.#records.size < MAX_REMEMBERED_ROUTES) break
      if (isIdle) this.#records.delete(oldest)
    }
    this.#records.set(peer, record)
    return record
  }

  forgetFailures(): void {
    for (const record of this.#records.values()) record.failure = undefined
  }
}
