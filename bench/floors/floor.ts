import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { serveCommands } from '../driver.ts'
import type { Subject } from '../subject.ts'
import type { Link } from './link.ts'
import { FloorSubject, servePeer } from './peer.ts'

/** The two ends of a connection. */
export interface Transport<Address> {
  /** Starts the server and returns its address. */
  listen(onLink: (link: Link) => void): Promise<Address>
  connect(address: Address, peer: ChildProcess): Promise<Connected>
}

interface Connected {
  readonly calls: Link
  /** The link for streams. Equals `calls` if the transport has only one. */
  readonly data: Link
  readonly extras?: Pick<Subject, 'cold' | 'spawn' | 'lifetime' | 'json'>
  readonly close: () => Promise<void> | void
}

/**
 * Runs a floor, a minimal baseline without greenroom. The client forks the server from the same file and then serves
 * benchmark commands. Each process exits when its IPC channel closes.
 */
export async function runFloor<Address>(file: string, transport: Transport<Address>): Promise<void> {
  if (process.argv[2] === 'peer') {
    process.once('disconnect', () => process.exit(0))
    process.send?.({ address: await transport.listen(servePeer) })
    return
  }
  const peer = fork(file, ['peer'], { execArgv: [], serialization: 'advanced' })
  const exited = once(peer, 'exit')
  const [{ address }] = (await Promise.race([once(peer, 'message'), exited.then(died)])) as [{ address: Address }]
  const { calls, data, extras, close } = await transport.connect(address, peer)
  const subject: Subject = Object.assign(new FloorSubject(calls, data), extras)
  await serveCommands(subject, exited.then(died))
  await close()
  if (peer.connected) peer.disconnect()
  await exited
}

function died([code, signal]: unknown[]): never {
  throw new Error(`the answering process ended: ${String(signal ?? code)}`)
}
