import { createRequire } from 'node:module'
import type { Readable, Writable } from 'node:stream'
import { promisify } from 'node:util'
import { decode, encode } from '../floors/codec.ts'
import { ARGUMENT, PIECE_BYTES } from '../subject.ts'
import { readSetup, serveRequests } from './end.ts'
import { PORTS } from './plan.ts'
import { reply } from './workloads.ts'

type Callback = (error: Error | null, value: unknown) => void

interface Stub {
  echo(value: unknown, done: Callback): void
  three(value: unknown): Readable
  pieces(value: unknown): Readable & { cancel(): void }
}

/** The part of grpc-js that is used here. It is installed on demand, so its own types are not available. */
interface Grpc {
  Server: new (options: object) => {
    addService(service: object, handlers: object): void
    bindAsync(address: string, credentials: unknown, done: Callback): void
  }
  ServerCredentials: { createSsl(roots: null, pairs: object[]): unknown }
  credentials: { createSsl(roots: Buffer): unknown }
  makeClientConstructor(service: object, name: string): new (to: string, credentials: unknown, options: object) => Stub
}

const { role, host, key, cert, tools } = await readSetup()
const grpc = createRequire(`${tools}/`)('@grpc/grpc-js') as Grpc
const address = `${host}:${PORTS.grpc}`

const OPTIONS = {
  // The default window of 64 KiB never grows, and gives 1.6 MB/s at 40 ms. Only clients have this option.
  'grpc-node.flow_control_window': 16 * 1024 * 1024,
  'grpc.max_receive_message_length': -1,
  'grpc.enable_channelz': 0,
  'grpc.enable_retries': 0,
  'grpc.enable_http_proxy': 0,
  'grpc.ssl_target_name_override': 'localhost',
}

const same = (bytes: Buffer): Buffer => bytes
const request = { requestStream: false, requestSerialize: encode, requestDeserialize: decode }
const SERVICE = {
  echo: { ...request, path: '/b/echo', responseStream: false, responseSerialize: encode, responseDeserialize: decode },
  three: { ...request, path: '/b/three', responseStream: true, responseSerialize: encode, responseDeserialize: decode },
  pieces: { ...request, path: '/b/pieces', responseStream: true, responseSerialize: same, responseDeserialize: same },
}

if (role === 'callee') {
  const server = new grpc.Server(OPTIONS)
  const piece = Buffer.alloc(PIECE_BYTES)
  server.addService(SERVICE, {
    echo: (call: { request: unknown }, done: Callback) => done(null, reply(call.request)),
    three: (call: Writable & { request: unknown }) => {
      for (let i = 0; i < 3; i++) call.write(call.request)
      call.end()
    },
    pieces: (call: Writable) => {
      const fill = (): void => {
        while (call.write(piece));
      }
      call.on('drain', fill)
      fill()
    },
  })
  const pair = { private_key: Buffer.from(key), cert_chain: Buffer.from(cert) }
  await promisify(server.bindAsync.bind(server))(address, grpc.ServerCredentials.createSsl(null, [pair]))
  await serveRequests()
} else {
  const Service = grpc.makeClientConstructor(SERVICE, 'b')
  const stub = new Service(address, grpc.credentials.createSsl(Buffer.from(cert)), OPTIONS)
  const echo = promisify(stub.echo.bind(stub))
  const pull = async (_kind: unknown, take: () => boolean): Promise<void> => {
    const call = stub.pieces('all')
    for await (const _ of call.iterator({ destroyOnReturn: false })) if (!take()) break
    // The cancel is reported as an error.
    call.on('error', () => {}).cancel()
    call.resume()
  }
  const three = async (): Promise<number> => (await Array.fromAsync(stub.three(ARGUMENT))).length
  await echo('connect')
  await serveRequests({ clients: { grpc: { echo, pull, three } } })
}
