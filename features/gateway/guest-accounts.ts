import type { Connection } from '@libp2p/interface'
import { type ActorRef, GreenroomError } from '../../node/errors/errors.ts'
import type { GrantInfo } from '../grants/grant-info.ts'
import type { GuestList } from '../grants/feature.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { type GatewayFiles, hashOfToken, infoOfInvitation, type StoredInvitation } from './gateway-files.ts'
import { GuestAccount } from './guest-account.ts'

/**
 * How often expiry is checked for running calls. A single timer would miss a suspend or a change of the clock.
 * @limit Internal
 */
const GUEST_EXPIRY_CHECK_MS = 250

/** Checks, lists, expires and revokes a gateway's invitations. */
export class GuestAccounts implements GuestList {
  readonly #runtime: ActorRuntime
  readonly #files: GatewayFiles
  /** The invitations in use, and revoked ones until they expire. */
  readonly #accounts = new Map<string, GuestAccount>()
  readonly #timer = setInterval(() => this.#sweep(), GUEST_EXPIRY_CHECK_MS).unref()

  constructor(runtime: ActorRuntime, files: GatewayFiles) {
    this.#runtime = runtime
    this.#files = files
  }

  /** Adds a connection to its invitation's account. @throws GreenroomError `INVITATION_REFUSED`, `GATEWAY_BUSY` */
  async admit(connection: Connection, id: unknown, token: unknown): Promise<GuestAccount> {
    const invitation = await this.#files.read(id)
    if (invitation === undefined || !(token instanceof Uint8Array) || hashOfToken(token) !== invitation.tokenHash)
      throw new GreenroomError('INVITATION_REFUSED', 'it has expired, or is unknown to this gateway: ask for a new one')
    const ended = invitation.ended ?? expiryOf(invitation) ?? this.#accounts.get(invitation.id)?.ended
    if (ended !== undefined) throw new GreenroomError('INVITATION_REFUSED', `it ${ended}: ask for a new one`)
    const account = this.#accountOf(invitation)
    if (account.quota.connections.size >= invitation.maxConnections)
      throw new GreenroomError(
        'GATEWAY_BUSY',
        `this invitation has its ${invitation.maxConnections} connections: close one, or ask for a higher --max-connections`,
      )
    if (connection.status === 'open') account.quota.connections.add(connection)
    connection.addEventListener('close', () => account.quota.connections.delete(connection), { once: true })
    return account
  }

  async list(): Promise<GrantInfo[]> {
    return (await this.#files.list()).flatMap((invitation) => {
      const peers = this.#peersOf(invitation.id)
      return (peers.length > 0 ? peers : [undefined]).map((to) =>
        infoOfInvitation(invitation, this.#runtime.self.name, to),
      )
    })
  }

  /** A guest can take a new peer id, so revoking one revokes its invitation. */
  async revoke(given: string, by: ActorRef, why: string): Promise<GrantInfo[]> {
    const revoked: GrantInfo[] = []
    for (const id of [given, ...this.#accounts.keys().filter((one) => this.#peersOf(one).includes(given))]) {
      const stored = this.#accounts.get(id)?.invitation ?? (await this.#files.read(id))
      if (stored === undefined) continue
      const account = this.#accountOf(stored)
      // The calls end even if the file cannot be written.
      account.end(stored.ended ?? `was revoked by ${by.name} (${why})`)
      const invitation = { ...stored, ended: account.ended }
      await this.#files.save(invitation)
      revoked.push(infoOfInvitation(invitation, this.#runtime.self.name, id === given ? undefined : given))
    }
    return revoked
  }

  close(): void {
    clearInterval(this.#timer)
    for (const account of this.#accounts.values()) account.close()
  }

  #accountOf(invitation: StoredInvitation): GuestAccount {
    return this.#accounts.getOrInsertComputed(invitation.id, () => new GuestAccount(invitation, this.#runtime.history))
  }

  #peersOf(id: string): string[] {
    return [
      ...new Set(Array.from(this.#accounts.get(id)?.quota.connections ?? [], ({ remotePeer }) => String(remotePeer))),
    ]
  }

  #sweep(): void {
    for (const [id, account] of this.#accounts) {
      const expiry = expiryOf(account.invitation)
      if (expiry !== undefined) account.end(expiry)
      else if (account.ended !== undefined) continue
      if (!account.isIdle) continue
      account.close()
      this.#accounts.delete(id)
    }
  }
}

function expiryOf({ expires }: StoredInvitation): string | undefined {
  return Date.now() < expires ? undefined : `expired at ${new Date(expires).toISOString()}`
}
