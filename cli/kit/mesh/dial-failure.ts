import { connect } from 'node:net'

/** Timeout of one dial, in milliseconds. */
export const DIAL_MS = 1_500

/** Why a plain TCP connection to an address fails; undefined if it opens. */
export async function dialFailure(address: string): Promise<string | undefined> {
  const [, host, port] = /^\/(?:ip4|ip6|dns|dns4|dns6)\/([^/]+)\/tcp\/(\d+)(?!.*\/p2p-circuit)/.exec(address) ?? []
  if (host === undefined || port === undefined) return 'no TCP'
  const socket = connect({ host, port: Number(port) })
  const outcome = Promise.withResolvers<string | undefined>()
  socket.setTimeout(DIAL_MS, () => outcome.resolve(`no answer within ${DIAL_MS} ms`))
  socket.once('connect', () => outcome.resolve(undefined))
  socket.once('error', (error: NodeJS.ErrnoException) => outcome.resolve(error.code ?? error.message))
  try {
    return await outcome.promise
  } finally {
    socket.destroy()
  }
}
