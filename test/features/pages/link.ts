// A page's network, on loopback, with the faults of a phone's.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

class Forwarded {
  readonly page: Socket
  readonly service: Socket
  /** While it is set, bytes and closings wait in it. */
  held: (() => void)[] | undefined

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
    from.on('data', (bytes) => deliver(() => to.write(bytes)))
    from.on('error', () => from.destroy())
    // The service gets the time to act on the last bytes.
    from.on('close', () => deliver(() => void setTimeout(() => to.destroy(), to === this.service ? 50 : 0)))
  }
}

/** @param port that of the service. Assign `link.port` to send new connections elsewhere. */
export async function openLink(port: number) {
  const open = new Set<Forwarded>()
  const server = createServer({ noDelay: true }, (page) => {
    if (link.isOffline) return void page.destroy()
    const forwarded = new Forwarded(page, link.port)
    link.connections += 1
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
