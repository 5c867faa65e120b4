// A TCP proxy on loopback that stands for a load balancer, or for a link that fails.
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'

const LOOPBACK = '127.0.0.1'

export interface TcpProxy extends AsyncDisposable {
  readonly port: number
  /** How many clients are connected now. */
  readonly connections: number
  /** Returns `url` with the proxy's port. */
  through(url: string): string
  /** Holds back all bytes and closings, also of new connections, until `resume`. */
  silence(): void
  /** Falls silent as soon as it has delivered the answer to a request that contains `text`. That answer ends with `end`. */
  silenceAfter(text: string, end: string): Promise<void>
  /** Resets every connection, and each new one until `resume`. */
  refuse(): void
  /** Ends a silence or a refusal. Bytes that were held back arrive now. */
  resume(): void
  /** Resets every connection, and forwards new ones to another port. */
  moveTo(port: number): void
}

/** Forwards a free port to `target`, a port on loopback. */
export async function startTcpProxy(target: number): Promise<TcpProxy> {
  const clients = new Set<Socket>()
  const sockets = new Set<Socket>()
  let mode: 'forwarding' | 'silent' | 'refusing' = 'forwarding'
  let held: (() => void)[] = []
  let trigger: { readonly text: string; readonly end: string; readonly resolve: () => void } | undefined

  function deliver(effect: () => void): void {
    if (mode === 'silent') held.push(effect)
    else effect()
  }
  function forward(from: Socket, to: Socket): void {
    sockets.add(from)
    from.on('data', (bytes) => deliver(() => to.write(bytes)))
    from.on('error', () => from.destroy())
    from.on('close', () => {
      sockets.delete(from)
      clients.delete(from)
      deliver(() => to.destroySoon())
    })
  }
  function watchForTrigger(client: Socket, upstream: Socket): void {
    let asked: typeof trigger
    client.on('data', (bytes) => {
      if (trigger !== undefined && bytes.includes(trigger.text)) asked = trigger
    })
    upstream.on('data', (bytes) => {
      if (trigger === undefined || asked !== trigger || !bytes.includes(trigger.end)) return
      mode = 'silent'
      trigger.resolve()
      trigger = undefined
    })
  }
  function resetAll(): void {
    held = []
    // Node cannot reset a socket that is being shut down, and would leak it.
    for (const client of clients) if (!client.writableEnded) client.resetAndDestroy()
    for (const socket of sockets) socket.destroy()
  }

  const server = createServer({ noDelay: true }, (client) => {
    if (mode === 'refusing') {
      client.resetAndDestroy()
      return
    }
    const upstream = connect({ host: LOOPBACK, port: target, noDelay: true })
    clients.add(client)
    forward(client, upstream)
    forward(upstream, client)
    watchForTrigger(client, upstream)
  })
  await once(server.listen(0, LOOPBACK), 'listening')
  const { port } = server.address() as AddressInfo

  return {
    port,
    get connections() {
      return clients.size
    },
    through: (url) => Object.assign(new URL(url), { port }).href,
    silence() {
      mode = 'silent'
    },
    async silenceAfter(text, end) {
      await new Promise<void>((resolve) => {
        trigger = { text, end, resolve }
      })
    },
    refuse() {
      mode = 'refusing'
      resetAll()
    },
    resume() {
      mode = 'forwarding'
      for (const effect of held.splice(0)) effect()
    },
    moveTo(other) {
      target = other
      resetAll()
    },
    async [Symbol.asyncDispose]() {
      const closed = once(server.close(), 'close')
      resetAll()
      await closed
    },
  }
}
