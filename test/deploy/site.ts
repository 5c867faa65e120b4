// A hand-made web server that knows nothing of greenroom, and clients for it.
import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { Agent, get, type IncomingMessage } from 'node:http'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { dirname, join } from 'node:path'
import { text } from 'node:stream/consumers'
import { setTimeout as delay } from 'node:timers/promises'
import { fixtureScript, withComputedImport } from '../support/fixture-source.ts'

/** Between two requests of a client. It leaves CPU time for the rollout. */
const PAUSE_MS = 3

export async function freePort(): Promise<number> {
  // Ports that the system hands out could go to a connection before the site takes them.
  for (;;) {
    await using server = createServer().listen(20_000 + Math.floor(Math.random() * 10_000))
    const isFree = await once(server, 'listening').then(Boolean, () => false)
    if (isFree) return (server.address() as AddressInfo).port
  }
}

export class Site {
  readonly folder: string
  readonly port: number

  constructor(parent: string, port: number) {
    this.folder = join(parent, 'my café site')
    this.port = port
    this.script('node server.js')
  }

  /** The flags of a first deploy. */
  get flags(): string[] {
    return ['--on', 'alpha', '--port', String(this.port)]
  }

  put(path: string, content: string): string {
    const file = join(this.folder, path)
    mkdirSync(dirname(file), { recursive: true })
    writeFileSync(file, content)
    return file
  }

  script(start: string): void {
    this.put('package.json', JSON.stringify({ name: '@acme/site', version: '1.2.3', scripts: { start } }))
  }

  /** Every path without a route answers with the edition. @param top runs on line 2 @param routes are on line 3 */
  write(edition: string, { top = '', routes = '', listen = 'server.listen(process.env.PORT)' } = {}): string {
    const lines = [
      "const fs = require('node:fs'), { setTimeout: delay } = require('node:timers/promises')",
      top,
      `const routes = { pid: () => process.pid, env: () => JSON.stringify(process.env), ${routes} }`,
      `const answer = async (request, response) => response.end(String(await (routes[request.url.slice(1)]?.(response) ?? '${edition}')))`,
      "const server = require('node:http').createServer(answer)",
      listen,
    ]
    this.put('server.js', lines.join('\n'))
    return this.folder
  }

  /** A server that also serves `shop#price` in the mesh. */
  writeMember(edition: string): string {
    this.script('node member.mjs')
    this.put(
      'member.mjs',
      withComputedImport(fixtureScript(new URL('fixtures/shop-member.ts', import.meta.url))).replace(
        '$EDITION',
        edition,
      ),
    )
    return this.write(edition)
  }

  async open(path: string, agent: Agent | false = false): Promise<IncomingMessage> {
    const [response] = await once(get({ host: '127.0.0.1', port: this.port, path, agent }), 'response')
    return response as IncomingMessage
  }

  /** A connection that sends nothing. A drain closes it. */
  async openIdle(): Promise<Socket> {
    const socket = connect(this.port, '127.0.0.1').resume()
    await once(socket, 'connect')
    return socket
  }

  async get(path = '/', agent: Agent | false = false): Promise<string> {
    return await text(await this.open(path, agent))
  }

  /** Runs `during` while clients keep asking, half of them with keep-alive. Returns every answer and error. */
  async underLoad(during: () => Promise<unknown>, path = '/'): Promise<string[]> {
    const seen = new Set<string>()
    const agent = new Agent({ keepAlive: true })
    let isOver = false
    const ask = async (index: number): Promise<unknown> =>
      seen.add(await this.get(path, index % 2 === 0 && agent).catch(String))
    const clients = Array.from({ length: 6 }, async (_, index) => {
      while (!isOver) {
        await ask(index)
        await delay(PAUSE_MS)
      }
      await ask(index)
    })
    try {
      await during()
    } finally {
      isOver = true
      await Promise.all(clients)
      agent.destroy()
    }
    return [...seen].toSorted()
  }
}
