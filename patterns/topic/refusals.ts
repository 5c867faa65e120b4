import { areaLog } from '../../node/actor/log.ts'
import { InvalidArgument, type NotGranted } from '../../node/errors/errors.ts'
import type { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { requesterOf } from '../../nursery/runtime/requester.ts'
import { Peer } from './peer.ts'
import { TOPIC_REFUSED } from './builtins.ts'

/** Refused rights that are reported to one peer, and logged for one peer. @limit Protocol */
export const MAX_TOPIC_REFUSALS = 16
/** Characters of a refusal that are logged. @limit Internal */
const MAX_TOPIC_REFUSAL_TEXT = 2_000

type RightsByPeer = Map<string, Set<string>>

/** Reports missing topic rights, once for each peer and right. Only a flush fails for them, since other trees may accept. */
export class Refusals {
  readonly #runtime: ActorRuntime
  readonly #scope: CancelScope
  readonly #sent: RightsByPeer = new Map()
  readonly #logged: RightsByPeer = new Map()

  constructor(runtime: ActorRuntime, scope: CancelScope) {
    this.#runtime = runtime
    this.#scope = scope
  }

  /** Tells the refused peer, in the background. */
  send(peerId: string, { right = '', message }: NotGranted): void {
    if (!addRight(this.#sent, peerId, right)) return
    const peer = new Peer(this.#runtime, this.#scope, peerId)
    void peer
      .ask(TOPIC_REFUSED, right, message)
      .catch(() => {
        // The next refusal tries again.
        this.#sent.get(peerId)?.delete(right)
      })
      .finally(() => peer.close())
  }

  /** Logs what a peer has refused this actor. */
  receive(peerId: string, right: unknown, message: unknown): void {
    if (typeof right !== 'string' || right.length > MAX_TOPIC_REFUSAL_TEXT || typeof message !== 'string')
      throw new InvalidArgument('received malformed topic refusal')
    if (!addRight(this.#logged, peerId, right)) return
    const { name } = requesterOf(this.#runtime.discovery, peerId, peerId)
    const text = message.slice(0, MAX_TOPIC_REFUSAL_TEXT).replaceAll(/\p{Cc}/gu, ' ')
    const isLast = this.#logged.get(peerId)?.size === MAX_TOPIC_REFUSALS
    areaLog('actor').warn(`${name} refuses a topic: ${text}${isLast ? '; its further refusals are not logged' : ''}`)
  }

  forget(peerId: string): void {
    this.#sent.delete(peerId)
    this.#logged.delete(peerId)
  }
}

/** Returns false if the right is there already, or the peer has too many. */
function addRight(peers: RightsByPeer, peerId: string, right: string): boolean {
  const rights = peers.getOrInsert(peerId, new Set())
  if (rights.has(right) || rights.size >= MAX_TOPIC_REFUSALS) return false
  rights.add(right)
  return true
}
