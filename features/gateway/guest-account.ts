import type { Connection } from '@libp2p/interface'
import { type ActorRef, Cancelled, NotGranted } from '../../node/errors/errors.ts'
import type { HistoryWriter } from '../../node/history/history-writer.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { decide, type Principal, refusal } from '../../rpc/access/decide.ts'
import type { Need } from '../../rpc/access/needs.ts'
import type { Right } from '../../rpc/access/rights.ts'
import { CANCEL_ACK_MS } from '../../rpc/caller/pending-call.ts'
import { recordRefusal } from '../grants/record-access.ts'
import type { StoredInvitation } from './gateway-files.ts'
import type { GuestAccess } from './guest-access.ts'
import { GuestQuota } from './guest-quota.ts'

/** History entries of each kind that one invitation causes in a minute. @limit Internal */
const GUEST_ENTRIES_PER_MINUTE = 20
/** The time from the end of an invitation until its connections are closed. @limit Internal */
const GUEST_DISCONNECT_MS = 5_000
/** The share of the gateway's heap for the values of one invitation. @limit Internal */
// It leaves some of the strangers' share to the others.
const INVITATION_HEAP_SHARE = 0.2

/** The rights and resources that all connections of one invitation share. */
export class GuestAccount implements GuestAccess {
  readonly invitation: StoredInvitation
  readonly can: readonly Right[]
  readonly expires: number
  readonly quota: GuestQuota<Connection>
  readonly #history: HistoryWriter | undefined
  readonly #life = new CancelScope()
  readonly #recorded = new Map<string, { readonly since: number; count: number }>()
  readonly #principal: Principal
  #ended: string | undefined
  #closing: NodeJS.Timeout | undefined

  constructor(invitation: StoredInvitation, history: HistoryWriter | undefined) {
    this.invitation = invitation
    this.#history = history
    this.#principal = { role: 'guest', permits: [invitation] }
    this.can = invitation.can
    this.expires = invitation.expires
    const limit = ['GUEST_CALLS', 'under this invitation: await some first, or ask for a higher --max-calls'] as const
    this.quota = new GuestQuota(invitation.id, {
      ...invitation,
      heapShare: INVITATION_HEAP_SHARE,
      maxWatches: invitation.maxCalls,
      ofCalls: limit,
      ofWatches: limit,
    })
  }

  /** Why the invitation has expired or was revoked, if so. */
  get ended(): string | undefined {
    return this.#ended
  }

  /** Whether forgetting this account would reset none of its limits. */
  get isIdle(): boolean {
    const isOld = ({ since }: { readonly since: number }): boolean => performance.now() - since >= 60_000
    return this.quota.isIdle && this.#recorded.values().every(isOld)
  }

  allows(need: Need): boolean {
    return this.#ended === undefined && decide(this.#principal, need, Date.now()).allowed
  }

  /** @throws NotGranted */
  require(need: Need, guest: ActorRef): void {
    this.throwIfEnded()
    const decision = decide(this.#principal, need, Date.now())
    if (decision.allowed) return
    const error = refusal(need, decision, (right) => adviceFor(need, right))
    recordRefusal(this.#history, guest, error)
    throw error
  }

  /** @throws NotGranted */
  throwIfEnded(): void {
    if (this.#ended === undefined) return
    const advice = "ask for a new one from 'greenroom invite --can'"
    throw new NotGranted(undefined, `invitation ${this.invitation.id} ${this.#ended}: ${advice}`)
  }

  onEnd(listener: (reason: Cancelled) => void): () => void {
    return this.#life.onCancel(listener)
  }

  /** Records what a guest did. Members see only the gateway's root as the caller. */
  record(guest: ActorRef, what: string, subject: ActorRef = guest): void {
    const now = performance.now()
    if (now - (this.#recorded.get(what)?.since ?? -Infinity) >= 60_000)
      this.#recorded.set(what, { since: now, count: 0 })
    const count = ++this.#recorded.get(what)!.count
    if (count > GUEST_ENTRIES_PER_MINUTE) return
    const why = count === GUEST_ENTRIES_PER_MINUTE ? 'further ones of this minute are not recorded' : undefined
    this.#history?.record({ type: 'guest', subject, by: guest, what, why, data: { id: this.invitation.id } })
  }

  /** Cancels the calls, and closes the connections once the calls have had time to say why. */
  end(why: string): void {
    if (this.#ended !== undefined) return
    this.#ended = why
    const reason = new Cancelled('the gateway', `the guest's invitation ${this.invitation.id} ${why}`)
    this.#life.cancel(reason)
    for (const call of this.quota.calls.values()) {
      call.ackMs = CANCEL_ACK_MS
      call.cancel(reason)
    }
    const disconnect = (): void => {
      for (const connection of this.quota.connections) connection.abort(reason)
    }
    this.#closing = setTimeout(disconnect, GUEST_DISCONNECT_MS)
  }

  close(): void {
    clearTimeout(this.#closing)
    this.quota.bytes.close()
  }
}

/** Names a command that `invite` accepts. */
function adviceFor(need: Need, quotedRight: string): string {
  if (need === 'debug') return 'a guest cannot have it, so ask for an invitation made without --can'
  const needsSee = need !== 'see' && !need.includes(' ')
  return `ask for a new invitation from: greenroom invite --can ${quotedRight}${needsSee ? ' --can see' : ''}`
}
