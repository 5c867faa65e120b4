import { multiaddr } from '@multiformats/multiaddr'
import { keepDialable, readJoinSeeds } from './join-addresses.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { readAddresses } from '../../node/network/read-addresses.ts'
import { type OptionType, showGiven } from '../../node/input/read-options.ts'
import { MAX_GATEWAYS } from '../../node/network/nat/port-mapping-limits.ts'
import { webSocketEndpoint } from '../../node/network/transports/transport-addresses.ts'

/** See `MeshOptions.relay`. */
export type RelayOption = 'off' | 'offer' | 'use' | 'auto' | readonly string[]

/** Valid addresses for error messages. */
const EXAMPLES = { listen: '/ip4/0.0.0.0/tcp/4001', announce: '/dns4/studio.example/tcp/4001' } as const

/** The type of a `listen` or `announce` option, of a root or of its gateway. */
export function addressesType(use: keyof typeof EXAMPLES): OptionType<readonly string[]> {
  return (value, path) => {
    const addresses = readAddresses(value, path, use)
    checkAddresses(path, EXAMPLES[use], addresses)
    if (use === 'listen') for (const address of addresses) checkPlainWebSocket(path, address)
    return addresses
  }
}

export const relayType: OptionType<RelayOption> = (value, path) => {
  if (value === 'off' || value === 'offer' || value === 'use' || value === 'auto') return value
  if (!Array.isArray(value) && !(typeof value === 'string' && /[:/]/.test(value)))
    throw new InvalidArgument(
      `${path} must be 'off', 'offer', 'use', 'auto' or an array of addresses, got ${showGiven(value)}`,
    )
  const addresses = keepDialable(readAddresses(value, path, 'dial'), path)
  readJoinSeeds(addresses, path)
  return addresses
}

export const portMappingType: OptionType<boolean | readonly string[]> = (value, path) => {
  if (typeof value === 'boolean') return value
  if (Array.isArray(value) && value.length > 0 && value.length <= MAX_GATEWAYS && value.every(isHttp))
    return value as string[]
  throw new InvalidArgument(
    `${path} must be a boolean or an array of at most ${MAX_GATEWAYS} URLs like 'http://192.168.1.1:5000/rootDesc.xml', got ${showGiven(value)}`,
  )
}

/** @throws InvalidArgument naming the first address that is malformed or has no supported transport */
function checkAddresses(option: string, example: string, addresses: readonly string[]): void {
  const wrong = addresses.find((address) => !hasTransport(address))
  if (wrong === undefined) return
  throw new InvalidArgument(
    `${option} cannot use the address ${showGiven(wrong)}: give one like '${example}', 'host:4001' or ':4001'`,
  )
}

function checkPlainWebSocket(option: string, address: string): void {
  const endpoint = webSocketEndpoint(address)
  const announce = option.startsWith('gateway') ? 'gateway.announce (--gateway-announce)' : "'announce'"
  if (endpoint !== undefined && (endpoint.isSecure || endpoint.hasPath))
    throw new InvalidArgument(
      `${option} cannot use ${endpoint.url}: TLS and paths are a proxy's job. Listen on an address like 'ws://127.0.0.1:4002', and give the proxy's URL to ${announce}`,
    )
}

function hasTransport(address: string): boolean {
  try {
    return multiaddr(address)
      .getComponents()
      .some(({ name }) => name === 'tcp' || name === 'unix')
  } catch {
    return false
  }
}

function isHttp(url: unknown): boolean {
  return typeof url === 'string' && /^https?:$/.test(URL.parse(url)?.protocol ?? '')
}
