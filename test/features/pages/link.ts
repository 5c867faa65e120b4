// A page's network, on loopback, with the faults of a phone's.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

const PACKET_BYTES = 1_400

class Forwarded {
  readonly page: Socket
  readonly service: Socket
  /** While it is set, bytes and closings wait in it. */
  held: (() => void)[] | undefined

  /** While it is set, bytes pass at this rate in each direction. */
  bytesPerSecond: number | undefined

  constructor(page: Socket, port: number) {
    this.page = page
    this.service = connect({ port, host: '127.0.0.1', noDelay: true })
    this.#forward(this.page, this.service)
    this.#forward(this.service, this.page)
  }

  release(): void {
    const effects = this.held ?? []
    this.held = undefined
    for (const effect of effects) effect()
  }

  #forward(from: Socket, to: Socket): void {
    const deliver = (effect: () => void) => (this.held === undefined ? effect() : this.held.push(effect))
    let trickling = Promise.resolve()
    from.on('data', (bytes: Buffer) => {
      const rate = this.bytesPerSecond
      if (rate === undefined) deliver(() => to.write(bytes))
      else trickling = trickling.then(() => trickle(bytes, to, rate))
    })
    from.on('error', () => from.destroy())
    // The service gets the time to act on the last bytes.
    from.on('close', () => deliver(() => void setTimeout(() => to.destroy(), to === this.service ? 50 : 0)))
  }
}

async function trickle(bytes: Buffer, to: Socket, bytesPerSecond: number): Promise<void> {
  for (let at = 0; at < bytes.length && !to.destroyed; at += PACKET_BYTES) {
    const packet = bytes.subarray(at, at + PACKET_BYTES)
    await sleep((1_000 * packet.length) / bytesPerSecond)
    to.write(packet)
  }
}

/** @param port that of the service. Assign `link.port` to send new connections elsewhere. */
export async function openLink(port: number) {
  const open = new Set<Forwarded>()
  const server = createServer({ noDelay: true }, (page) => {
    if (link.isOffline) return void page.destroy()
    const forwarded = new Forwarded(page, link.port)
    link.connections += 1
    forwarded.service.on('data', () => link.serviceWrites.push(performance.now()))
    open.add(forwarded)
    forwarded.service.on('close', () => forwarded.held ?? open.delete(forwarded))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const link = {
    url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`,
    port,
    /** Refuses new connections. */
    isOffline: false,
    /** How many it has accepted. */
    connections: 0,
    /** The times at which the service has sent bytes. */
    serviceWrites: [] as number[],
    get heldWrites() {
      return open.values().reduce((sum, { held = [] }) => sum + held.length, 0)
    },
    /** Holds back the bytes of the open connections until `resume`. New ones work. */
    stall() {
      for (const one of open) one.held ??= []
    },
    resume() {
      for (const one of open) one.release()
    },
    /** Slows the open connections down for good. */
    throttle(bytesPerSecond: number) {
      for (const one of open) one.bytesPerSecond = bytesPerSecond
    },
    /** Closes only the page's side, so what it has sent during a stall still arrives at `resume`. */
    dropPage() {
      for (const { page } of open) page.destroy()
    },
    cut() {
      link.dropPage()
      for (const { service } of open) service.destroy()
      open.clear()
    },
    async [Symbol.asyncDispose]() {
      link.isOffline = true
      link.cut()
      await server[Symbol.asyncDispose]()
    },
  }
  return link
}
