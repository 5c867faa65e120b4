// The TCP ports that a host listens on.
import { once } from 'node:events'
import { createServer } from 'node:net'
import { gatewayType } from '../../../features/gateway/feature.ts'
import { MESH_OPTIONS } from '../../../startup/root/mesh-options.ts'
import { readEndpointAddress } from '../../../features/metrics/feature.ts'
import { DASHBOARD_ADDRESS } from '../up.ts'
import { readDashboardAddress } from '../../dashboard/read-address.ts'
import type { MembershipOptions } from '../../declare/membership.ts'
import type { Sandbox } from './sandbox.ts'

const WILDCARDS = new Set(['0.0.0.0', '::'])

export interface Listener {
  readonly flag: string
  readonly host: string
  readonly port: number
}

/** Without those whose port the system chooses. @throws InvalidArgument, CommandError */
export function listenersOf({ port, listen, gateway, metrics, dashboard }: MembershipOptions['up']): Listener[] {
  const listeners: Listener[] = []
  if (listen === undefined) listeners.push({ flag: '--port', host: '0.0.0.0', port })
  else listeners.push(...tcpListeners('--listen', MESH_OPTIONS.listen(listen, 'listen') ?? []))
  if (gateway !== undefined) listeners.push(...tcpListeners('--gateway', gatewayType(gateway, 'gateway').listen))
  if (metrics !== undefined) listeners.push({ flag: '--metrics', ...readEndpointAddress(metrics) })
  if (dashboard !== undefined)
    listeners.push({ flag: '--dashboard', ...readDashboardAddress(dashboard === true ? DASHBOARD_ADDRESS : dashboard) })
  return listeners.filter((listener) => listener.port !== 0)
}

/** @param held the ports that the host has now, and gives up at its restart */
export async function portFaults(
  listeners: readonly Listener[],
  held: readonly number[],
  sandbox: Sandbox,
): Promise<string[]> {
  const faults: string[] = []
  for (const [index, listener] of listeners.entries()) {
    const { flag, host, port } = listener
    const rival = listeners.slice(0, index).find((other) => clash(other, listener))
    const code = await tryListening(listener)
    if (rival !== undefined) faults.push(`${rival.flag} and ${flag} both have port ${port}: change one`)
    else if (!sandbox.allowsPort(port))
      faults.push(
        `${flag}: the service may not open port ${port}: choose one above 1023, or ${sandbox.howToAdd('AmbientCapabilities=CAP_NET_BIND_SERVICE')}`,
      )
    else if (code === 'EADDRINUSE' && !held.includes(port))
      faults.push(`${flag}: another program has port ${port}: stop that, or choose another port`)
    else if (['EADDRNOTAVAIL', 'ENOTFOUND', 'EAI_AGAIN'].includes(code ?? '') && !WILDCARDS.has(host))
      faults.push(`${flag}: ${host} is no address of this machine: give one that 'ip address' shows`)
  }
  return faults
}

function tcpListeners(flag: string, multiaddrs: readonly string[]): Listener[] {
  const own = multiaddrs.filter((address) => !address.includes('/p2p-circuit'))
  return own.flatMap((address) => {
    const [, host, port] = /^\/ip[46]\/([^/]+)\/tcp\/(\d+)/.exec(address) ?? []
    return host === undefined ? [] : [{ flag, host, port: Number(port) }]
  })
}

function clash(a: Listener, b: Listener): boolean {
  if (a.port !== b.port || a.host.includes(':') !== b.host.includes(':')) return false
  return a.host === b.host || WILDCARDS.has(a.host) || WILDCARDS.has(b.host)
}

/** Returns the error's code, if it fails. */
async function tryListening({ host, port }: Listener): Promise<string | undefined> {
  const server = createServer((socket) => socket.destroy())
  try {
    await once(server.listen({ host, port, ipv6Only: host.includes(':') }), 'listening')
    await once(server.close(), 'close')
    return undefined
  } catch (error) {
    return (error as NodeJS.ErrnoException).code
  }
}
