import { once } from 'node:events'
import { mkdtemp, readFile, rm } from 'node:fs/promises'
import { createServer } from 'node:http'
import { type AddressInfo, connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Duplex } from 'node:stream'
import { writeWebBundle } from '../../../scripts/web-bundle.ts'

export async function buildBundle(): Promise<string> {
  const folder = await mkdtemp(join(tmpdir(), 'greenroom-web-'))
  try {
    await writeWebBundle(folder)
    return await readFile(join(folder, 'index.js'), 'utf8')
  } finally {
    await rm(folder, { recursive: true })
  }
}

/** Serves an empty page that has the bundle as `web`, under a strict CSP, and forwards WebSockets to a gateway. */
export class Site {
  /** WebSockets are refused while this is unset. */
  gatewayPort: number | undefined
  readonly #sockets = new Set<Duplex>()
  readonly #server = createServer()

  constructor(bundle: string) {
    const scripts = new Map([
      ['/main.js', "import * as web from './web.js'; globalThis.web = web"],
      ['/web.js', bundle],
    ])
    this.#server.on('request', ({ url = '' }, response) => {
      response.setHeader('content-security-policy', "script-src 'self'")
      response.setHeader('content-type', scripts.has(url) ? 'text/javascript' : 'text/html')
      response.end(scripts.get(url) ?? '<script type="module" src="/main.js"></script>')
    })
    this.#server.on('upgrade', ({ headers }, page) => {
      if (this.gatewayPort === undefined) return void page.destroy()
      const gateway = connect({ port: this.gatewayPort, host: '127.0.0.1', noDelay: true })
      const lines = Object.entries(headers).map((header) => header.join(': '))
      gateway.write(['GET / HTTP/1.1', ...lines, '', ''].join('\r\n'))
      this.#forward(page, gateway)
      this.#forward(gateway, page)
    })
  }

  get url(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}/`
  }

  get openSockets(): number {
    return this.#sockets.size
  }

  async listen(): Promise<void> {
    await once(this.#server.listen(0, '127.0.0.1'), 'listening')
  }

  cut(): void {
    for (const socket of this.#sockets) socket.destroy()
  }

  /** Drops the bytes of the open connections without closing them. */
  silence(): void {
    for (const socket of this.#sockets) socket.unpipe().resume()
  }

  async close(): Promise<void> {
    this.cut()
    this.#server.closeAllConnections()
    await this.#server[Symbol.asyncDispose]()
  }

  #forward(from: Duplex, to: Duplex): void {
    this.#sockets.add(from)
    from.pipe(to)
    from.on('error', () => {})
    from.on('close', () => {
      this.#sockets.delete(from)
      to.destroy()
    })
  }
}
