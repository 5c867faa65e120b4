import { spawnSync } from 'node:child_process'
import type { Host } from './network.ts'

/** Dials a closed port from a host. Returns the error code, or 'silence' on timeout. */
export function knock(from: Host, address: string, port = 9): string {
  // After a stall, timers run before sockets are read. The immediate lets an answer that has arrived come first.
  const script = `const socket = require('node:net').connect({ host: '${address}', port: ${port}, timeout: 500 })
    .on('timeout', () => setImmediate(() => { if (!socket.destroyed) { console.log('silence'); process.exit() } }))
    .on('error', ({ code }) => console.log(code))`
  const [command, ...args] = [...from.command, process.execPath, '-e', script]
  return spawnSync(command!, args, { encoding: 'utf8' }).stdout.trim()
}
