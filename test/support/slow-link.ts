// A TCP proxy that stands for a long or narrow link, on kernels without netem.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

export interface LinkShape {
  readonly roundTripMs: number
  /** For each connection and direction. Default: no limit. */
  readonly megabits?: number
}

export interface SlowLink extends Disposable {
  readonly port: number
}

/** Bytes that one direction holds before it stops reading. */
const HELD_BYTES = 16_000_000
/** The same for a link with a rate limit, as time in its queue. */
const HELD_MS = 400

/** Listens at `at`, and connects each incoming socket to the address that `targetOf` gives. */
export async function startSlowLink(
  { roundTripMs, megabits = Number.POSITIVE_INFINITY }: LinkShape,
  targetOf: (incoming: Socket) => { host: string; port: number },
  at = { host: '127.0.0.1', port: 0 },
): Promise<SlowLink> {
  const bytesPerMs = megabits * 125
  const capacity = Math.min(HELD_BYTES, HELD_MS * bytesPerMs)
  const sockets = new Set<Socket>()

  function forward(from: Socket, to: Socket): void {
    /** An entry without bytes is the end of the connection. */
    const queue: { due: number; bytes: Buffer | undefined }[] = []
    let held = 0
    let freeAt = 0
    const schedule = (): void => void setTimeout(deliver, Math.max(1, queue[0]!.due - performance.now())).unref()
    const deliver = (): void => {
      to.cork()
      // Timers have a resolution of one millisecond, so round to the nearest.
      while (queue.length > 0 && queue[0]!.due <= performance.now() + 0.5) {
        const { bytes } = queue.shift()!
        if (bytes === undefined) to.destroySoon()
        else
          to.write(bytes, () => {
            held -= bytes.length
            if (held < capacity) from.resume()
          })
      }
      to.uncork()
      if (queue.length > 0) schedule()
    }
    const enqueue = (bytes?: Buffer): void => {
      const size = bytes?.length ?? 0
      held += size
      if (held >= capacity) from.pause()
      freeAt = Math.max(freeAt, performance.now()) + size / bytesPerMs
      if (queue.push({ due: freeAt + roundTripMs / 2, bytes }) === 1) schedule()
    }
    sockets.add(from)
    from.setNoDelay(true)
    from.on('data', enqueue)
    from.on('error', () => from.destroy())
    from.on('close', () => {
      sockets.delete(from)
      enqueue()
    })
  }

  const server = createServer((incoming) => {
    const outgoing = connect(targetOf(incoming))
    forward(incoming, outgoing)
    forward(outgoing, incoming)
  })
  await once(server.listen(at), 'listening')
  return {
    port: (server.address() as AddressInfo).port,
    [Symbol.dispose]: () => {
      server.close()
      for (const socket of sockets) socket.destroy()
    },
  }
}
