import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto'
import type { Connection, Libp2p, Stream } from '@libp2p/interface'
import { lpStream } from '@libp2p/utils'
import { outsideScopes } from '../../scopes/cancel-scope.ts'
import { describeError } from '../../errors/errors.ts'
import { areaLog } from '../../actor/log.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import { deriveFrom, MAX_SECRETS, type MeshSecrets } from './mesh-secrets.ts'
import { NOISE_PROTOCOL } from './secret-noise.ts'

/** A challenge and response that proves, on an open connection, which secrets a peer knows. */
export const KNOWS_PROTOCOL = '/greenroom/knows/1'
/** Milliseconds that a peer has to prove a valid secret after the one it connected with expires. @limit Protocol */
const SHOW_WITHIN_MS = 5_000
/** Maximum challenges answered concurrently. Further ones are refused. @limit Protocol */
const MAX_SHOWING = 64

const BYTES = 32

/**
 * Disconnects peers that know only an expired secret. Otherwise a connection made with a leaked secret could stay open
 * for ever.
 *
 * Peers that were members before the rotation are exempt, because they may be busy for minutes. All others are
 * challenged.
 */
export class ExpiredSecretConnections {
  readonly #node: Libp2p
  readonly #secrets: MeshSecrets
  readonly #unlisten: () => void
  readonly #closing = new AbortController()
  #isMember: (peer: string) => boolean = () => false
  /** Peers that were proven members at the last rotation. */
  #priorMembers: ReadonlySet<string> = new Set()
  #timer: NodeJS.Timeout | undefined
  #responding = 0
  #answers = false
  #renew: () => Promise<void> = async () => {}

  constructor(node: Libp2p, secrets: MeshSecrets) {
    this.#node = node
    this.#secrets = secrets
    this.#unlisten = secrets.beforeChange(() => {
      const isProven = (peer: string): boolean => secrets.hasNewest(peer) || this.#priorMembers.has(peer)
      this.#priorMembers = new Set(
        [...this.#connected().keys()].filter((peer) => isProven(peer) && this.#isMember(peer)),
      )
      setImmediate(() => this.#scheduleCheck())
    })
    // A handshake can outlast its secret, and so miss the check at the expiry.
    node.addEventListener('connection:open', this.#onOpen)
    this.#scheduleCheck()
  }

  /** Sets the membership test. */
  follow(isMember: (peer: string) => boolean): void {
    this.#isMember = isMember
  }

  /** Sets a function that reloads the secrets before each response, for processes that are not sent rotations. */
  async renewBy(renew: () => Promise<void>): Promise<void> {
    this.#renew = renew
    await this.#answer()
  }

  close(): void {
    this.#closing.abort(new Error('the actor is stopping'))
    this.#unlisten()
    this.#node.removeEventListener('connection:open', this.#onOpen)
    clearTimeout(this.#timer)
  }

  get #self(): string {
    return this.#node.peerId.toString()
  }

  async #answer(): Promise<void> {
    if (this.#answers) return
    this.#answers = true
    await outsideScopes(async () =>
      this.#node.handle(KNOWS_PROTOCOL, (stream, connection) => {
        if (this.#responding >= MAX_SHOWING)
          stream.abort(new Error(`${MAX_SHOWING} secret challenges are already in progress`))
        else void this.#respond(stream, connection.remotePeer.toString())
      }),
    )
  }

  async #respond(stream: Stream, verifier: string): Promise<void> {
    this.#responding++
    const prove = async (signal: AbortSignal): Promise<void> => {
      const frames = lpStream(stream, { maxDataLength: BYTES })
      const nonce = (await frames.read({ signal })).subarray()
      await this.#renew()
      const proofs = this.#secrets.valid().map(({ secret }) => proof(secret, nonce, verifier, this.#self))
      await frames.write(Buffer.concat(proofs), { signal })
      await stream.close({ signal })
    }
    try {
      await withLoopTimeout(SHOW_WITHIN_MS, prove, { signal: this.#closing.signal })
    } catch (error) {
      stream.abort(error as Error)
    } finally {
      this.#responding--
    }
  }

  /** Schedules a check for when the next secret expires. */
  #scheduleCheck(): void {
    clearTimeout(this.#timer)
    if (this.#closing.signal.aborted) return
    const ends = this.#secrets.valid().flatMap(({ until }) => until ?? [])
    if (ends.length === 0) return
    void this.#answer()
    this.#timer = setTimeout(() => this.#checkPeers(), Math.max(0, Math.min(...ends) - Date.now()) + 1)
    this.#timer.unref()
  }

  #checkPeers(): void {
    // Scheduled first, so that a secret that expires during this check gets one of its own.
    this.#scheduleCheck()
    for (const [peer, connections] of this.#connected()) this.#check(peer, connections)
  }

  readonly #onOpen = ({ detail }: CustomEvent<Connection>): void => {
    // A connection to the join endpoint needs no secret.
    if (detail.encryption === NOISE_PROTOCOL) this.#check(detail.remotePeer.toString(), [detail])
  }

  #check(peer: string, connections: readonly Connection[]): void {
    if (!this.#priorMembers.has(peer) && !this.#secrets.hasValid(peer)) void this.#verify(peer, connections)
  }

  async #verify(peer: string, connections: readonly Connection[]): Promise<void> {
    try {
      // Use every connection, since a duplicate may be about to close.
      const challenge = async (connection: Connection): Promise<void> =>
        await withLoopTimeout(SHOW_WITHIN_MS, async (signal) => await this.#challenge(peer, connection, signal), {
          signal: this.#closing.signal,
        })
      await outsideScopes(async () => await Promise.any(connections.map(challenge)))
    } catch (error) {
      if (this.#closing.signal.aborted || this.#secrets.hasValid(peer)) return
      // There is one error per connection.
      const why = (error as AggregateError).errors.map(describeError).join('; ')
      areaLog('node').info(`${peer.slice(-8)} was disconnected because it proved no valid secret: ${why}`)
      for (const one of this.#connected().get(peer) ?? [])
        one.abort(new Error('the secret of this connection has expired'))
    }
  }

  /** @throws Error when the peer does not know a secret that is valid here */
  async #challenge(peer: string, connection: Connection, signal: AbortSignal): Promise<void> {
    const stream = await connection.newStream(KNOWS_PROTOCOL, { signal })
    try {
      const frames = lpStream(stream, { maxDataLength: MAX_SECRETS * BYTES })
      const nonce = randomBytes(BYTES)
      await frames.write(nonce, { signal })
      const proofs = (await frames.read({ signal })).subarray()
      const known = this.#secrets.valid().find(({ secret }) => {
        const expected = proof(secret, nonce, this.#self, peer)
        for (let at = 0; at + BYTES <= proofs.length; at += BYTES)
          if (timingSafeEqual(expected, proofs.subarray(at, at + BYTES))) return true
        return false
      })
      if (known === undefined) throw new Error('the peer knows no valid secret')
      this.#secrets.prove(peer, known.secret)
      await stream.close({ signal })
    } catch (error) {
      stream.abort(error as Error)
      throw error
    }
  }

  #connected(): Map<string, Connection[]> {
    return Map.groupBy(this.#node.getConnections(), ({ remotePeer }) => remotePeer.toString())
  }
}

/** Binds the proof to one challenge and both peer ids, so that it cannot be replayed or forwarded. */
function proof(secret: Uint8Array, nonce: Uint8Array, verifier: string, prover: string): Buffer {
  const key = deriveFrom(secret, 'greenroom/knows/1')
  return createHmac('sha256', key).update(nonce).update(`${verifier} ${prover}`).digest()
}
