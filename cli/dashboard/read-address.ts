import { isIPv4 } from 'node:net'
import { splitHostPort } from '../../node/network/read-addresses.ts'
import type { EndpointAddress } from '../../telemetry/endpoint.ts'
import { badOption } from '../kit/command-error.ts'

/** Reads `port`, `:port` or `host:port`. @throws CommandError `BAD_OPTION` unless it is a loopback address */
export function readDashboardAddress(text: string): EndpointAddress {
  const address = splitHostPort(text) ?? splitHostPort(`:${text.trim()}`)
  if (address === undefined) {
    const message = `the dashboard's address must be a port, such as :7070 or 127.0.0.1:7070, got ${JSON.stringify(text)}`
    throw badOption(message)
  }
  const { host, port } = address
  if (host === '' || host.toLowerCase() === 'localhost') return { host: '127.0.0.1', port }
  if (host === '::1' || (isIPv4(host) && host.startsWith('127.'))) return address
  const shown = port || 7070
  throw badOption(
    `the dashboard listens only on loopback, not on ${host}: give :${shown}, and reach it from elsewhere with 'ssh -L ${shown}:127.0.0.1:${shown} <this machine>'`,
  )
}
