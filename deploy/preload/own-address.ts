// Some servers first connect to their address, and take another if that answers. Under `npm start` it does not answer,
// but in a rollout the old version does.
import { Socket } from 'node:net'
import { resolve } from 'node:path'
import type { Address } from './messages.ts'

/** Nothing listens on these, so Node itself reports a refusal. */
const CLOSED_PORT = 1
const CLOSED_PATH = '/dev/null'
const WILDCARD = /^(::|0\.0\.0\.0)$/
const LOOPBACK = /^(localhost|127\.0\.0\.1|::1?|0\.0\.0\.0)$/

interface Target {
  readonly port?: unknown
  readonly host?: unknown
  readonly path?: unknown
}

/** Refuses this process's connections to the addresses that `unopened` returns at the time. */
export function refuseOwnAddresses(unopened: () => readonly Address[]): void {
  // oxlint-disable-next-line unbound-method -- It is applied to a socket below.
  const { connect } = Socket.prototype
  Socket.prototype.connect = function (this: Socket, ...args: unknown[]): Socket {
    const addresses = unopened()
    // `net.connect` passes its own list of arguments.
    if (addresses.length > 0) redirect(Array.isArray(args[0]) ? args[0] : args, addresses)
    return Reflect.apply(connect, this, args) as Socket
  }
}

/** Edits the arguments of `connect`, if they name one of the addresses. */
function redirect(args: unknown[], addresses: readonly Address[]): void {
  const target = readTarget(args)
  const address = addresses.find((one) => leadsTo(target, one))
  if (address === undefined) return
  const isPath = typeof address === 'string'
  if (target === args[0]) args[0] = { ...target, ...(isPath ? { path: CLOSED_PATH } : { port: CLOSED_PORT }) }
  else args[0] = isPath ? CLOSED_PATH : CLOSED_PORT
}

function readTarget([first, second]: readonly unknown[]): Target {
  if (typeof first === 'object' && first !== null) return first
  if (typeof first === 'string' && Number.isNaN(Number(first))) return { path: first }
  return { port: first, host: typeof second === 'string' ? second : undefined }
}

function leadsTo({ port, host, path }: Target, address: Address): boolean {
  if (typeof path === 'string' && path !== '') return resolve(path) === address
  if (typeof address === 'string' || Number(port) !== address.port) return false
  const name = typeof host === 'string' && host !== '' ? host : 'localhost'
  const reachesLoopback = WILDCARD.test(address.address) || LOOPBACK.test(address.address)
  return name === address.address || (reachesLoopback && LOOPBACK.test(name))
}
