import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { installTools } from '../../test/support/installed.ts'
import { makeCertificate } from '../floors/certificate.ts'

interface NatsMessage {
  readonly data: Uint8Array
  json(): unknown
}

export interface NatsClient {
  publish(subject: string, payload?: string | Uint8Array): void
  subscribe(subject: string, options: { callback(error: Error | null, message: NatsMessage): void }): unknown
  flush(): Promise<void>
  close(): Promise<void>
}

/** Debian installs the server outside an ordinary user's path. */
const env = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin` }

export function whyNoNats(): string | undefined {
  return spawnSync('nats-server', ['--version'], { env }).status === 0 ? undefined : 'nats-server is not installed'
}

/** Starts a server with TLS on a free loopback port. Its certificate goes into `directory`. */
export async function startNats(directory: string): Promise<{ readonly port: string } & AsyncDisposable> {
  for (const [name, text] of Object.entries(makeCertificate())) writeFileSync(join(directory, name), text)
  const args = ['-a', '127.0.0.1', '-p', '-1', '--tls', '--tlscert', 'cert', '--tlskey', 'key']
  const server = spawn('nats-server', args, { cwd: directory, env, stdio: ['ignore', 'ignore', 'pipe'] })
  const exited = once(server, 'exit')
  process.once('exit', () => server.kill())
  const stop = async (): Promise<void> => {
    server.kill()
    await exited
  }
  for await (const line of createInterface({ input: server.stderr })) {
    const port = /client connections on 127\.0\.0\.1:(\d+)/.exec(line)?.[1]
    if (port !== undefined) return { port, [Symbol.asyncDispose]: stop }
  }
  throw new Error('nats-server exited before it listened')
}

export async function connectNats(directory: string, port: string): Promise<NatsClient> {
  const load = createRequire(join(await installTools('@nats-io/transport-node@3.5.0'), 'index.js'))
  const client = load('@nats-io/transport-node') as { connect(options: object): Promise<NatsClient> }
  return await client.connect({
    servers: `localhost:${port}`,
    tls: { ca: readFileSync(join(directory, 'cert'), 'utf8') },
  })
}
