import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { existsSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { HttpServer } from '../../node/network/http-server.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { EndpointAddress } from '../../telemetry/endpoint.ts'
import { CommandError, describeFailure, EXIT } from '../kit/command-error.ts'
import { guard, HttpError, SECURITY_HEADERS } from '../kit/routes/guard.ts'
import { readDashboardAddress } from './read-address.ts'
import { type DashboardOptions, Routes } from './routes.ts'

/** HTTP connections to the dashboard. @limit Internal */
const MAX_DASHBOARD_CONNECTIONS = 256
/** Milliseconds that a request may take to arrive. @limit Internal */
const DASHBOARD_REQUEST_MS = 10_000

export interface Dashboard extends AsyncDisposable {
  /** The address to open. Its fragment holds the token. */
  readonly url: string
}

/**
 * Serves the dashboard on a loopback address. It connects to the mesh only while a page is visible.
 *
 * @throws CommandError `BAD_OPTION` for any other address, `DASHBOARD_ADDRESS` if it cannot be bound
 */
export async function serveDashboard(address: string, options: DashboardOptions): Promise<Dashboard> {
  const endpoint = readDashboardAddress(address)
  // Read now, so that the page still matches this server after the package is upgraded.
  const files = await loadAssets()
  const token = randomBytes(24).toString('hex')
  const scope = new CancelScope()
  const routes = new Routes(options)
  const running = new Set<Promise<void>>()

  const answer = async (request: IncomingMessage, response: ServerResponse): Promise<void> => {
    const send = (status: number, type: string, body: string | undefined): void =>
      void response.writeHead(status, { 'content-type': `${type}; charset=utf-8` }).end(body)
    for (const [name, value] of SECURITY_HEADERS) response.setHeader(name, value)
    try {
      const asset = request.method === 'GET' || request.method === 'HEAD' ? ASSETS.get(request.url ?? '') : undefined
      guard(request, token, asset !== undefined)
      if (asset !== undefined) return send(200, asset.type, files.get(asset.file))
      const result = await scope.run(async () => await routes.answer(request, response))
      if (response.headersSent) response.destroy()
      else send(200, 'application/json', JSON.stringify(result ?? {}))
    } catch (error) {
      if (response.headersSent) response.destroy()
      else send(error instanceof HttpError ? error.status : 502, 'text/plain', describeFailure(error))
    }
  }
  const server = new HttpServer(MAX_DASHBOARD_CONNECTIONS, DASHBOARD_REQUEST_MS).serve((request, response) => {
    const done = answer(request, response).finally(() => running.delete(done))
    running.add(done)
  })
  await once(server.listen(endpoint), 'listening').catch((error: unknown) => {
    throw cannotListen(endpoint, error)
  })
  const { port } = server.address() as AddressInfo
  return {
    url: `http://${endpoint.host === '::1' ? '[::1]' : endpoint.host}:${port}/#token=${token}`,
    async [Symbol.asyncDispose]() {
      const closed = new Promise((resolve) => server.close(resolve))
      scope.cancel('the dashboard has closed')
      server.closeAllConnections()
      await Promise.all([closed, ...running])
      scope.close()
    },
  }
}

function cannotListen({ host, port }: EndpointAddress, error: unknown): CommandError {
  const isTaken = (error as NodeJS.ErrnoException).code === 'EADDRINUSE'
  return new CommandError(
    'DASHBOARD_ADDRESS',
    EXIT.failed,
    `the dashboard cannot listen on ${host}:${port}: ${isTaken ? 'the port is in use' : describeFailure(error)}; choose another port, or :0 for any free one`,
  )
}

/** The static files by their path in a request. No other file is ever served. */
const ASSETS: ReadonlyMap<string, { readonly file: string; readonly type: string }> = new Map([
  ['/', { file: 'index.html', type: 'text/html' }],
  ['/page.js', { file: 'page.js', type: 'text/javascript' }],
  ['/page.css', { file: 'page.css', type: 'text/css' }],
  ['/icon.svg', { file: 'icon.svg', type: 'image/svg+xml' }],
])

/** The exports of scripts/dashboard-page.ts. */
interface PageBuilder {
  buildDashboardPage(): Promise<Map<string, string>>
}

/** The contents of the static files by name. The package ships them; a source checkout builds them now. */
async function loadAssets(): Promise<Map<string, string>> {
  // This module's depth differs between the sources, dist/ and the bundles.
  let root = import.meta.dirname
  while (!existsSync(join(root, 'package.json')) && dirname(root) !== root) root = dirname(root)
  const script = join(root, 'scripts', 'dashboard-page.ts')
  if (existsSync(script)) return await ((await import(pathToFileURL(script).href)) as PageBuilder).buildDashboardPage()
  const files = new Map<string, string>()
  for (const { file } of ASSETS.values())
    files.set(file, await readFile(join(root, 'dist/boot/dashboard', file), 'utf8'))
  return files
}
