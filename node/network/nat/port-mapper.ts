import { isIP } from 'node:net'
import { type Gateway, upnpNat } from '@achingbrain/nat-port-mapper'
import { isPrivateIp } from '@libp2p/utils'
import { ExponentialBackoff } from '../../async/backoff.ts'
import { describeError } from '../../errors/errors.ts'
import { areaLog } from '../../actor/log.ts'
import { withLoopTimeout } from '../../scopes/loop-timer.ts'
import {
  MAX_GATEWAYS,
  PORT_MAPPING_CHECK_MS,
  PORT_MAPPING_RENEW_MS,
  PORT_MAPPING_WAIT_MS,
} from './port-mapping-limits.ts'
import { isExternalAddress } from '../connections/multiaddrs.ts'

/** Milliseconds for which a router is asked to keep a mapping. */
const LEASE_MS = 3_600_000
/** Milliseconds for one request or one search, and before the first retry. */
const REQUEST_MS = 5_000
/** Milliseconds that routers have to remove the mappings at the end. */
const RELEASE_MS = 1_000

interface PortMapperOptions {
  /** URLs of the routers' descriptions, or true to search by SSDP. */
  readonly routers: true | readonly string[]
  /** The multiaddrs that the node listens on now. */
  readonly listening: () => readonly string[]
  /** The multiaddrs that the user announces. Their ports are requested from the router. */
  readonly announce: readonly string[]
}

interface Endpoint {
  readonly ip: string
  readonly port: number
}

interface Mapping {
  readonly gateway: Gateway
  readonly local: Endpoint
  readonly external: Endpoint
  /** By `performance.now()`. */
  readonly renewedAt: number
}

/** Keeps a node's TCP ports open at its routers (UPnP Internet Gateway Device 2), and follows their public addresses. */
export class PortMapper {
  readonly #options: PortMapperOptions
  // The library's own renewal waits a whole lease after a failure.
  readonly #client = upnpNat({ description: 'greenroom', ttl: LEASE_MS, autoRefresh: false })
  readonly #closing = new AbortController()
  readonly #log = areaLog('nursery')
  /** By router and local endpoint. */
  readonly #mappings = new Map<string, Mapping>()
  /** The local endpoints at the last renewal that succeeded, as JSON. */
  #renewedFor = ''
  #problem = ''
  readonly #backoff = new ExponentialBackoff(REQUEST_MS, PORT_MAPPING_CHECK_MS)
  #round: Promise<void>
  #timer: NodeJS.Timeout | undefined
  #warning: NodeJS.Timeout | undefined

  constructor(options: PortMapperOptions) {
    this.#options = options
    this.#round = this.#check()
  }

  /** The public multiaddrs, without a peer id. */
  get addresses(): string[] {
    return [...this.#mappings.values()].map(({ external: { ip, port } }) => `/ip${isIP(ip)}/${ip}/tcp/${port}`)
  }

  /** Stops renewing and asks the routers to remove the mappings. */
  async close(): Promise<void> {
    this.#closing.abort(new Error('the actor is stopping'))
    await this.#round
    clearTimeout(this.#timer)
    clearTimeout(this.#warning)
    const gateways = new Set(this.#mappings.values().map(({ gateway }) => gateway))
    const signal = AbortSignal.timeout(RELEASE_MS)
    await Promise.allSettled([...gateways].map(async (gateway) => await gateway.stop({ signal })))
  }

  async #check(): Promise<void> {
    const endpoints = this.#options.listening().flatMap(mappableEndpoint)
    for (const [key, { local, renewedAt }] of this.#mappings) {
      const isListening = endpoints.some(({ ip }) => ip === local.ip)
      if (!isListening || performance.now() - renewedAt >= LEASE_MS) this.#mappings.delete(key)
    }
    this.#warning ??= setTimeout(() => this.#warn(), PORT_MAPPING_WAIT_MS).unref()
    let pauseMs = PORT_MAPPING_CHECK_MS
    if ((await this.#isCurrent(endpoints)) || (await this.#renew(endpoints))) {
      clearTimeout(this.#warning)
      this.#warning = undefined
      this.#backoff.reset()
    } else pauseMs = this.#backoff.next()
    this.#timer = setTimeout(() => {
      this.#round = this.#check()
    }, pauseMs).unref()
  }

  #warn(): void {
    const verb = this.#mappings.size === 0 ? 'opened a port' : 'renewed the port mapping'
    this.#log.warn(
      `no router has ${verb} within ${PORT_MAPPING_WAIT_MS} ms: ${this.#problem}. Retrying; enable UPnP on the router, or use a relay`,
    )
  }

  async #isCurrent(endpoints: readonly Endpoint[]): Promise<boolean> {
    if (this.#mappings.size === 0 || JSON.stringify(endpoints) !== this.#renewedFor) return false
    for (const { gateway, external, renewedAt } of this.#mappings.values()) {
      if (performance.now() - renewedAt >= PORT_MAPPING_RENEW_MS) return false
      if (gateway.family === 'IPv6') continue
      if ((await this.#request(async (signal) => await gateway.externalIp({ signal }))) !== external.ip) return false
    }
    return true
  }

  /** Returns whether any port is mapped. Routers refuse the addresses of other networks, such as Docker's. */
  async #renew(endpoints: readonly Endpoint[]): Promise<boolean> {
    this.#renewedFor = ''
    this.#problem = endpoints.length === 0 ? 'no listen address is behind a router' : 'none answers to UPnP (IGD 2)'
    if (endpoints.length === 0) return false
    // A router may have restarted at another URL, so it is looked up each time.
    for (const gateway of await this.#findGateways()) {
      for (const local of endpoints.filter(({ ip }) => gateway.family === `IPv${isIP(ip)}`)) {
        await this.#request(async (signal) => {
          await this.#map(gateway, local, signal)
          this.#renewedFor = JSON.stringify(endpoints)
        })
      }
    }
    return this.#renewedFor !== ''
  }

  async #map(gateway: Gateway, local: Endpoint, signal: AbortSignal): Promise<void> {
    const key = `${gateway.id} ${local.ip} ${local.port}`
    const translates = gateway.family === 'IPv4'
    const ip = translates ? await gateway.externalIp({ signal }) : local.ip
    if (isPrivateIp(ip) !== false) {
      this.#mappings.delete(key)
      throw new Error(`the router's own address '${ip}' is not public`)
    }
    const announced = this.#options.announce.flatMap((address) => /\/tcp\/(\d+)/.exec(address)?.[1] ?? []).map(Number)
    const wanted = announced.includes(local.port) ? local.port : announced[0]
    const previous = this.#mappings.get(key)?.external.port
    const request = translates ? { externalPort: previous ?? wanted ?? local.port } : {}
    const { externalPort: port } = await gateway.map(local.port, local.ip, { ...request, protocol: 'TCP', signal })
    if (!(Number.isInteger(port) && port > 0 && port < 65_536)) throw new Error('the router named no valid port')
    if (wanted !== undefined && port !== wanted && port !== previous)
      this.#log.warn(
        `the router opened port ${port}, but 'announce' names port ${wanted}: free that port on the router, or announce ${port}`,
      )
    this.#mappings.set(key, { gateway, local, external: { ip, port }, renewedAt: performance.now() })
  }

  async #findGateways(): Promise<Gateway[]> {
    const { routers } = this.#options
    const found: Gateway[] = []
    if (routers === true) {
      await this.#request(async (signal) => {
        for await (const gateway of this.#client.findGateways({ signal, searchInterval: 1_000 })) {
          found.push(gateway)
          if (found.length === MAX_GATEWAYS) break
        }
      })
    } else {
      for (const url of routers)
        await this.#request(async (signal) => found.push(await this.#client.getGateway(new URL(url), { signal })))
    }
    return found
  }

  /** Returns undefined on a failure, and keeps its reason for the warning. */
  async #request<T>(work: (signal: AbortSignal) => Promise<T>): Promise<T | undefined> {
    try {
      return await withLoopTimeout(REQUEST_MS, work, { signal: this.#closing.signal })
    } catch (error) {
      this.#problem = describeError(error)
      return undefined
    }
  }
}

/** A private IPv4 address needs a mapping, and a public IPv6 address an opening in the firewall. */
function mappableEndpoint(address: string): Endpoint[] {
  const [, family, ip, port] = /^\/ip([46])\/([^/]+)\/tcp\/(\d+)$/.exec(address) ?? []
  if (ip === undefined || !isExternalAddress(address) || isPrivateIp(ip) !== (family === '4')) return []
  return [{ ip, port: Number(port) }]
}
