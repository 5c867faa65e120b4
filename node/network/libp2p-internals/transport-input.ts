import type { Connection } from '@libp2p/interface'
import { warnMissing } from './warn-missing.ts'

/** The methods through which every transport hands its input to libp2p. */
interface TransportInput {
  onData: (data: unknown) => void
  onTransportClosed: (error?: Error) => void
}

const inputListeners = new WeakMap<TransportInput, Set<() => void>>()

/** Calls back whenever bytes arrive on a connection, for as long as it is open. */
export function onInput(connection: Connection, listener: () => void): void {
  const input = inputOf(connection)
  if (input !== undefined) listenersOf(input).add(listener)
}

/**
 * Delays the bytes that arrive on one connection. The streams' windows bound what is held, because they reopen only
 * after delivery.
 *
 * @param ms `Infinity` holds everything, and loses it if the connection closes
 * @returns a function that delivers what is held and ends the delay
 */
export function delayInput(connection: Connection, ms: number): () => void {
  const input = inputOf(connection)
  if (input === undefined) return () => {}
  // Listeners must lie behind the delay, or they would hear what it holds.
  listenersOf(input)
  const { onData, onTransportClosed } = input
  const held: { readonly data: unknown; readonly due: number }[] = []
  let timer: NodeJS.Timeout | undefined
  const schedule = (): void => {
    if (held[0] === undefined || ms === Infinity) return
    timer ??= setTimeout(() => deliver(performance.now()), Math.max(0, held[0].due - performance.now()))
  }
  const deliver = (upTo: number): void => {
    clearTimeout(timer)
    timer = undefined
    while (held[0] !== undefined && held[0].due <= upTo) {
      const { data } = held.shift()!
      if (connection.status === 'open') onData.call(input, data)
    }
    schedule()
  }
  input.onData = (data) => {
    held.push({ data, due: performance.now() + ms })
    schedule()
  }
  input.onTransportClosed = (error) => {
    // The close must not overtake the peer's last reply.
    if (ms !== Infinity) deliver(Infinity)
    onTransportClosed.call(input, error)
  }
  return () => {
    Object.assign(input, { onData, onTransportClosed })
    deliver(Infinity)
  }
}

function inputOf(connection: Connection): TransportInput | undefined {
  const input = (connection as { readonly maConn?: TransportInput }).maConn
  if (typeof input?.onData === 'function' && typeof input.onTransportClosed === 'function') return input
  warnMissing('connection.maConn.onData', 'a slow link may count as a death, and injected partitions have no effect')
  return undefined
}

function listenersOf(input: TransportInput): Set<() => void> {
  const known = inputListeners.get(input)
  if (known !== undefined) return known
  const listeners = new Set<() => void>()
  inputListeners.set(input, listeners)
  const { onData } = input
  input.onData = (data) => {
    onData.call(input, data)
    for (const listener of listeners) listener()
  }
  return listeners
}
