// Hyperswarm's RPC over its encrypted stream, on a TCP socket.
import { once } from 'node:events'
import { createRequire } from 'node:module'
import { connect, createServer, type Socket } from 'node:net'
import { decode, encode } from '../floors/codec.ts'
import { ARGUMENT } from '../subject.ts'
import { readSetup, serveRequests } from './end.ts'
import { PORTS } from './plan.ts'
import { answer, requestClient } from './request-client.ts'

/** The part of protomux-rpc that is used here. It is installed on demand, so its own types are not available. */
interface Rpc {
  request(method: string, bytes: Uint8Array): Promise<Uint8Array>
  event(method: string, bytes: Uint8Array): void
  respond(method: string, handler: (bytes: Uint8Array) => Uint8Array | void): void
  cork(): void
  uncork(): void
}

/** Larger messages are slower when they share a write. */
const CORKED_BYTES = 1_024

const { role, host, tools } = await readSetup()
const load = createRequire(`${tools}/`)
const SecretStream = load('@hyperswarm/secret-stream') as new (isInitiator: boolean, socket: Socket) => unknown
const ProtomuxRpc = load('protomux-rpc') as new (stream: unknown) => Rpc
let isCorked = false

function open(socket: Socket): Rpc {
  return new ProtomuxRpc(new SecretStream(role === 'caller', socket.setNoDelay()))
}

/** Lets the small messages of one turn share a write, as those of greenroom do. */
function corkFor(rpc: Rpc, message: Uint8Array): void {
  if (isCorked || message.length > CORKED_BYTES) return
  isCorked = true
  rpc.cork()
  setImmediate(() => {
    isCorked = false
    rpc.uncork()
  })
}

/** It has no streams. The cheapest stand-in is a request, an event for each item, and a reply, without backpressure. */
function streamsOver(rpc: Rpc): () => Promise<number> {
  const open = new Map<number, unknown[]>()
  let lastId = 0
  rpc.respond('item', (bytes) => {
    const [id, item] = decode(bytes) as [number, unknown]
    open.get(id)?.push(item)
  })
  return async () => {
    const id = ++lastId
    const items: unknown[] = []
    const request = encode([id, ARGUMENT])
    open.set(id, items)
    corkFor(rpc, request)
    await rpc.request('three', request)
    open.delete(id)
    return items.length
  }
}

if (role === 'callee') {
  const server = createServer((socket) => {
    const rpc = open(socket)
    rpc.respond('echo', (request) => {
      const bytes = answer(request)
      corkFor(rpc, bytes)
      return bytes
    })
    rpc.respond('three', (request) => {
      corkFor(rpc, request)
      const [id, text] = decode(request) as [number, string]
      for (let i = 0; i < 3; i++) rpc.event('item', encode([id, text]))
      return encode(null)
    })
  })
  await once(server.listen(PORTS.hyper, host), 'listening')
  await serveRequests()
} else {
  const rpc = open(connect(PORTS.hyper, host))
  const client = requestClient((bytes) => {
    corkFor(rpc, bytes)
    return rpc.request('echo', bytes)
  })
  await client.echo('connect')
  await serveRequests({ clients: { hyper: { ...client, three: streamsOver(rpc) } } })
}
