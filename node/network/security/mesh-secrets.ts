import { hkdfSync } from 'node:crypto'
import { setNewest } from '../../async/bounded.ts'

/** Maximum secrets valid at once: the newest, and older ones during a rotation's overlap. @limit Protocol */
export const MAX_SECRETS = 4
/** Maximum peers whose last proven secret is remembered. The oldest entry is dropped first. @limit Internal */
const MAX_PROVED_PEERS = 8_192

/** A secret and its expiry time. */
export interface TimedSecret {
  /** 32 bytes. */
  readonly secret: Uint8Array
  /** Milliseconds since the epoch; undefined for the newest, which has no end yet. */
  readonly until: number | undefined
}

/** The valid secrets of a mesh, and the secret that each peer last proved. */
export class MeshSecrets {
  #secrets: readonly TimedSecret[]
  readonly #proved = new Map<string, Uint8Array>()
  readonly #listeners = new Set<() => void>()

  /** @param secrets a list, newest first, or a single secret that never expires */
  constructor(secrets: Uint8Array | readonly TimedSecret[]) {
    this.#secrets = secrets instanceof Uint8Array ? [{ secret: secrets, until: undefined }] : secrets
  }

  /** Replaces the secrets, newest first. Open connections are unaffected until their secret expires. */
  set(secrets: readonly TimedSecret[]): void {
    const replaces = !isSame(secrets[0]!.secret, this.newest)
    if (replaces) for (const listener of this.#listeners) listener()
    this.#secrets = secrets.slice(0, MAX_SECRETS)
  }

  /** Calls back just before the newest secret changes. Returns a function that unsubscribes. */
  beforeChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  get newest(): Uint8Array {
    return this.#secrets[0]!.secret
  }

  /** The unexpired secrets, newest first. */
  valid(): TimedSecret[] {
    const now = Date.now()
    return this.#secrets.filter(({ until }) => until === undefined || now < until).slice(0, MAX_SECRETS)
  }

  /** Records that a peer has proved a secret. */
  prove(peer: string, secret: Uint8Array): void {
    setNewest(this.#proved, peer, secret, MAX_PROVED_PEERS)
  }

  /** Every peer must then prove a valid secret again, once a former one expires. */
  forgetProofs(): void {
    this.#proved.clear()
  }

  /** Whether the secret that a peer last proved is the newest. */
  hasNewest(peer: string): boolean {
    const proved = this.#proved.get(peer)
    return proved !== undefined && isSame(proved, this.newest)
  }

  /** Whether the secret that a peer last proved is still valid. */
  hasValid(peer: string): boolean {
    const proved = this.#proved.get(peer)
    return proved !== undefined && this.valid().some(({ secret }) => isSame(proved, secret))
  }
}

function isSame(a: Uint8Array, b: Uint8Array): boolean {
  return Buffer.from(a).equals(b)
}

/** Derives a key for one purpose that does not reveal the secret (HKDF, RFC 5869). */
export function deriveFrom(secret: Uint8Array, purpose: string): Uint8Array {
  return new Uint8Array(hkdfSync('sha256', secret, new Uint8Array(), purpose, 32))
}
