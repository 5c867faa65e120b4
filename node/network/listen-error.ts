import { GreenroomError } from '../errors/errors.ts'

/** Advice by system error code. */
const ADVICE: Readonly<Record<string, string>> = {
  EADDRINUSE: 'the port is in use: stop the program that uses it, or choose another port',
  EADDRNOTAVAIL: 'this machine does not have that address',
  EACCES: 'this user may not bind that port: choose one above 1023',
}

/** Converts libp2p's listen failure to `CANNOT_LISTEN`, with addresses and advice. Returns other errors unchanged. */
export function listenError(error: unknown): unknown {
  if (!(error instanceof Error && error.name === 'UnsupportedListenAddressesError')) return error
  const failed = [...error.message.matchAll(/^ {2}(\/\S+): (?:Error: )?(.*)$/gm)].map(([, address, why = '']) => {
    const [code = ''] = /\bE[A-Z]+\b/.exec(why) ?? []
    if (code === 'EADDRINUSE' && process.getBuiltinModule('node:cluster').isWorker)
      return `${address} (the port is in use, and cluster workers cannot share one: use port 0 in 'listen', or another port for each worker)`
    return `${address} (${ADVICE[code] ?? why})`
  })
  return failed.length === 0
    ? error
    : new GreenroomError('CANNOT_LISTEN', `cannot listen on ${failed.join(', ')}`, { cause: error })
}
