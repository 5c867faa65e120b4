import { createCipheriv, createDecipheriv, randomBytes } from 'node:crypto'
import { createSocket, type Socket } from 'node:dgram'
import { isIPv4 } from 'node:net'
import type { MulticastDNS, ResponsePacket } from 'multicast-dns'
import { jitter } from '../../node/async/backoff.ts'
import { describeError } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import type { Network } from '../../node/network/network.ts'
import { areaLog } from '../../node/actor/log.ts'
import { withLoopTimeout } from '../../node/scopes/loop-timer.ts'
import { deriveFrom, type MeshSecrets } from '../../node/network/security/mesh-secrets.ts'
import { localInterfaces } from '../../node/network/connections/local-interfaces.ts'
import { isExternalAddress } from '../../node/network/connections/multiaddrs.ts'
import { decode, encode } from '../../rpc/codec/codec.ts'
import type { Discovery } from '../shell/discovery.ts'

/** Interval between announcements, with 50% jitter. @limit Protocol */
const LAN_ANNOUNCE_MS = 10_000
/** Maximum announcements decrypted per second. The rest are ignored. @limit Protocol */
const MAX_LAN_READS = 64
/** The mDNS service name of libp2p. Our records have another format, so neither side discovers the other. */
const SERVICE = '_p2p._udp.local'
/** Bytes of one string of a TXT record (RFC 1035). */
const TXT_BYTES = 255
const NAME_BYTES = 16
/** Announcements are padded to this size, so that their length reveals nothing. @limit Protocol */
export const LAN_ANNOUNCEMENT_BYTES = 1_024
const NONCE_BYTES = 12
const TAG_BYTES = 16
const CIPHER = 'aes-256-gcm'
const PURPOSE = 'greenroom/lan/1'

export interface LanWatchOptions {
  readonly network: Pick<Network, 'connect' | 'isConnected' | 'peerId'>
  readonly discovery: Pick<Discovery, 'hint' | 'state' | 'self'>
  readonly secrets: MeshSecrets
  /** For tests; default that of multicast DNS, 5353. */
  readonly port?: number
}

/**
 * Discovers roots on the local network by multicast DNS. Announcements are encrypted with the mesh secret and have a
 * new random name each time, so outsiders see only that a machine announces something.
 */
export class LanWatch {
  readonly #options: LanWatchOptions
  readonly #mdns: MulticastDNS
  readonly #socket: Socket
  readonly #closing = new AbortController()
  readonly #log = areaLog('discovery')
  readonly #closed = Promise.withResolvers<void>()
  #timer: NodeJS.Timeout | undefined
  #sending = Promise.resolve()
  #second = 0
  #reads = 0

  private constructor(options: LanWatchOptions, mdns: MulticastDNS, socket: Socket) {
    this.#socket = socket
    this.#options = options
    this.#mdns = mdns
    this.#mdns.on('response', (packet) => this.#onResponse(packet))
    // Expected while the network is down. The next announcement retries.
    this.#mdns.on('warning', (error) => this.#log.debug(`multicast DNS: ${describeError(error)}`))
    this.#mdns.on('error', (error) =>
      this.#log.warn(
        `cannot discover roots on the local network because multicast DNS failed: ${describeError(error)}`,
      ),
    )
    this.#mdns.once('ready', () => this.#announce())
  }

  static async open(options: LanWatchOptions): Promise<LanWatch> {
    // Loaded lazily, because few actors use it.
    const { default: multicastDns } = await import('multicast-dns')
    const socket = createSocket({ type: 'udp4', reuseAddr: true })
    const mdns = multicastDns({ socket, ...(options.port === undefined ? {} : { port: options.port }) })
    // A timer of the library calls this to join new interfaces. Listing them throws while no file descriptor is free.
    const memberships = mdns as MulticastDNS & { update: () => void }
    const { update } = memberships
    memberships.update = () => {
      try {
        update()
      } catch (error) {
        areaLog('discovery').debug(`multicast DNS cannot list the interfaces: ${describeError(error)}`)
      }
    }
    return new LanWatch(options, mdns, socket)
  }

  /** Announces changed addresses at once. */
  moved(): void {
    if (this.#timer !== undefined) this.#announce()
  }

  async close(): Promise<void> {
    clearTimeout(this.#timer)
    if (!this.#closing.signal.aborted) this.#mdns.destroy(this.#closed.resolve)
    this.#closing.abort(new Error('the actor is shutting down'))
    await this.#closed.promise
  }

  #announce(): void {
    clearTimeout(this.#timer)
    if (this.#closing.signal.aborted) return
    this.#timer = setTimeout(() => this.#announce(), jitter(LAN_ANNOUNCE_MS))
    this.#timer.unref()
    // A multicast packet leaves by one interface, which is a setting of the socket: so they take turns.
    for (const ip of multicastInterfaces())
      this.#sending = this.#sending
        .then(async () => await this.#announceOn(ip))
        .catch((error: unknown) => this.#log.debug(`multicast DNS on ${ip}: ${describeError(error)}`))
  }

  async #announceOn(ip: string): Promise<void> {
    if (this.#closing.signal.aborted) return
    const { discovery, network, secrets } = this.#options
    const addrs = discovery.self.addresses.filter(isExternalAddress)
    if (addrs.length === 0) return
    const sealed = sealAnnouncement({ peerId: network.peerId, addrs }, secrets.newest)
    const name = `${randomBytes(NAME_BYTES).toString('hex')}.${SERVICE}`
    const data: Buffer[] = []
    for (let at = 0; at < sealed.length; at += TXT_BYTES) data.push(sealed.subarray(at, at + TXT_BYTES))
    this.#socket.setMulticastInterface(ip)
    await new Promise<void>((resolve, reject) => {
      this.#mdns.respond([{ name, type: 'TXT', ttl: 0, data }], (error) => (error ? reject(error) : resolve()))
    })
  }

  #onResponse({ answers = [] }: ResponsePacket): void {
    for (const answer of answers) {
      if (answer.type !== 'TXT' || !answer.name.endsWith(`.${SERVICE}`) || !Array.isArray(answer.data)) continue
      if (!this.#mayRead()) return
      const sealed = Buffer.concat(answer.data.map((part) => Buffer.from(part)))
      for (const { secret } of this.#options.secrets.valid()) {
        const announcement = openAnnouncement(sealed, secret)
        if (announcement === undefined) continue
        void this.#connect(announcement)
        break
      }
    }
  }

  #mayRead(): boolean {
    const second = Math.floor(performance.now() / 1_000)
    if (second !== this.#second) this.#reads = 0
    this.#second = second
    return ++this.#reads <= MAX_LAN_READS
  }

  async #connect({ peerId, addrs }: LanAnnouncement): Promise<void> {
    const { discovery, network } = this.#options
    const { registry, links, profile } = discovery.state
    if (peerId === network.peerId || links.has(peerId)) return
    // The core would dial a known root at its recorded addresses, which may be stale.
    if (registry.get(peerId) !== undefined && !network.isConnected(peerId)) {
      const dial = (signal: AbortSignal) => network.connect(peerId, addrs, signal)
      await withLoopTimeout(profile.dialTimeout, dial, { signal: this.#closing.signal }).catch((error: unknown) => {
        this.#log.debug(`a root of the local network was not reached: ${describeError(error)}`)
      })
    }
    if (!this.#closing.signal.aborted) discovery.hint([{ peerId, addrs, eager: true }])
  }
}

/** One IPv4 address of each network interface; loopback if there is no other. */
function multicastInterfaces(): string[] {
  const byName = new Map<string, string>()
  for (const [ip, name] of localInterfaces()) if (isIPv4(ip) && !ip.startsWith('127.')) byName.set(name, ip)
  return byName.size === 0 ? ['127.0.0.1'] : [...byName.values()]
}

const announcement = v.tuple({ peerId: v.string, addrs: v.list(v.string) })

interface LanAnnouncement {
  readonly peerId: string
  readonly addrs: readonly string[]
}

/**
 * Encrypts an announcement. Without the secret, two announcements cannot even be linked to one mesh. Trailing addresses
 * that do not fit are omitted.
 */
export function sealAnnouncement({ peerId, addrs }: LanAnnouncement, secret: Uint8Array): Buffer {
  const plain = Buffer.alloc(LAN_ANNOUNCEMENT_BYTES)
  for (let count = addrs.length; count >= 0; count--) {
    const body = encode([peerId, addrs.slice(0, count)])
    if (body.length + 2 > plain.length) continue
    plain.writeUInt16BE(body.length)
    plain.set(body, 2)
    break
  }
  const nonce = randomBytes(NONCE_BYTES)
  const cipher = createCipheriv(CIPHER, deriveFrom(secret, PURPOSE), nonce)
  return Buffer.concat([nonce, cipher.update(plain), cipher.final(), cipher.getAuthTag()])
}

/** Decrypts an announcement. Returns undefined if it is invalid or from another mesh. */
export function openAnnouncement(sealed: Uint8Array, secret: Uint8Array): LanAnnouncement | undefined {
  if (sealed.length !== NONCE_BYTES + LAN_ANNOUNCEMENT_BYTES + TAG_BYTES) return undefined
  try {
    const decipher = createDecipheriv(CIPHER, deriveFrom(secret, PURPOSE), sealed.subarray(0, NONCE_BYTES))
    decipher.setAuthTag(sealed.subarray(-TAG_BYTES))
    const plain = Buffer.concat([decipher.update(sealed.subarray(NONCE_BYTES, -TAG_BYTES)), decipher.final()])
    return v.tryRead(announcement, decode(plain.subarray(2, 2 + plain.readUInt16BE(0))))
  } catch {
    return undefined
  }
}
