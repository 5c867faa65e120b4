import { once } from 'node:events'
import { createServer, type IncomingMessage } from 'node:http'
import { type AddressInfo, connect, createServer as createTcpServer, type Socket } from 'node:net'
import { expect } from 'vitest'
import { acceptPages, type AcceptPagesOptions } from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import type { TestActor } from '../../../testing/index.ts'
import { joinMesh } from '../../../web/index.ts'
import { deadline } from '../../support/headroom.ts'

export const CAN = ['call room#*', 'call desk#*', 'call note#*']
export const patiently = { timeout: deadline(15_000), interval: 10 }

/** Node's WebSocket has no cookies, so these pages name their user in the query. */
export function userOf(request: IncomingMessage): string | undefined {
  return new URL(request.url!, 'http://host').searchParams.get('user') ?? undefined
}

/** Accepts pages in an actor of a test mesh, on a loopback port. */
export async function openService(actor: Pick<TestActor, 'act'>, options: Partial<AcceptPagesOptions> = {}) {
  const server = createServer((_request, response) => response.end('home'))
  const authenticate = (request: IncomingMessage) => {
    const user = userOf(request)
    return user === undefined ? undefined : { user, can: CAN }
  }
  const pages = await actor.act(() => acceptPages(server, { authenticate, ...options }))
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const { port } = server.address() as AddressInfo
  const url = `ws://127.0.0.1:${port}/mesh`
  return {
    server,
    pages,
    port,
    url,
    join: (user: string) => joinMesh({ url: `${url}?user=${encodeURIComponent(user)}` }),
    async [Symbol.asyncDispose]() {
      await pages.close()
      server.closeAllConnections()
      if (server.listening) await server[Symbol.asyncDispose]()
    },
  }
}

/** Forwards pages to a port. It records what the service sends them, and can stop reading that. */
export async function openValve(port: number) {
  const received: Buffer[] = []
  const services = new Set<Socket>()
  const server = createTcpServer({ noDelay: true }, (page) => {
    const service = connect({ port, host: '127.0.0.1', noDelay: true })
    services.add(service)
    page.pipe(service).on('data', (bytes: Buffer) => {
      received.push(bytes)
      page.write(bytes)
    })
    page.on('error', () => {}).on('close', () => service.destroy())
    service.on('error', () => {}).on('close', () => page.destroy())
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const cut = () => services.forEach((service) => service.destroy())
  return {
    url: `ws://127.0.0.1:${(server.address() as AddressInfo).port}/mesh`,
    received: () => Buffer.concat(received).toString('latin1'),
    shut: () => services.forEach((service) => service.pause()),
    open: () => services.forEach((service) => service.resume()),
    cut,
    async [Symbol.asyncDispose]() {
      cut()
      await server[Symbol.asyncDispose]()
    },
  }
}

/** Reads a watch in the background. `ended` resolves with its error, if it has one. */
export function collect<T>(values: AsyncIterable<T>) {
  const seen: T[] = []
  const read = async () => {
    for await (const value of values) seen.push(value)
  }
  const ended: Promise<unknown> = read().catch((error: unknown) => error)
  return { seen, ended, until: (last: unknown) => expect.poll(() => seen.at(-1), patiently).toEqual(last) }
}

export function captureLog() {
  const lines: string[] = []
  return { text: () => lines.join('\n'), [Symbol.dispose]: redirectLogs((line) => lines.push(line)) }
}
