// Some servers, such as Nuxt's, serve only the files that their build has listed. They answer 404 for the file of a kept
// release, although `--assets` has put it into their folder. The preload then sends that file itself.
import { subscribe } from 'node:diagnostics_channel'
import { readFileSync } from 'node:fs'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { extname } from 'node:path'
import { unescape } from 'node:querystring'
import type { KeptAsset } from './messages.ts'

/** Browsers insist on these types, and recognise images and fonts by their content. */
const TYPES: Readonly<Record<string, string>> = {
  '.js': 'text/javascript; charset=utf-8',
  '.mjs': 'text/javascript; charset=utf-8',
  '.css': 'text/css; charset=utf-8',
  '.json': 'application/json',
  '.svg': 'image/svg+xml',
  '.wasm': 'application/wasm',
}
/** What the server has said of its error page. Headers such as those of CORS hold for the file too. */
const OF_ERROR_PAGE = /^(content-(?!security)|transfer-encoding|etag|last-modified)/

type Method = (...args: unknown[]) => unknown

export function serveKeptAssets(assets: readonly KeptAsset[]): void {
  const byName = Map.groupBy(assets, ({ path }) => lastPartOf(path))
  subscribe('http.server.request.start', (message) => {
    const { request, response } = message as { request: IncomingMessage; response: ServerResponse }
    if (request.method !== 'GET' && request.method !== 'HEAD') return
    const url = unescape(request.url!.split('?', 1)[0]!)
    const asset = byName.get(lastPartOf(url))?.find(({ path }) => url.endsWith(`/${path}`))
    if (asset !== undefined) replaceNotFound(response, asset.file)
  })
}

/** Sends the file in place of a 404, and drops what the server then writes. Any other answer stays as it is. */
function replaceNotFound(response: ServerResponse, file: string): void {
  const methods = response as unknown as Record<'writeHead' | 'write' | 'end', Method>
  const writeHead = methods.writeHead.bind(response)
  const write = methods.write.bind(response)
  const end = methods.end.bind(response)
  let isReplaced = false

  function replaces(status: unknown): boolean {
    const body = status === 404 && !response.headersSent ? readIfThere(file) : undefined
    if (body === undefined) return isReplaced
    isReplaced = true
    for (const name of response.getHeaderNames()) if (OF_ERROR_PAGE.test(name)) response.removeHeader(name)
    const type = TYPES[extname(file)] ?? 'application/octet-stream'
    writeHead(200, 'OK', { 'content-type': type, 'content-length': body.length })
    end(body)
    return true
  }

  methods.writeHead = (...args) => (replaces(args[0]) ? response : writeHead(...args))
  methods.write = (...args) => (replaces(response.statusCode) ? drop(args, true) : write(...args))
  methods.end = (...args) => (replaces(response.statusCode) ? drop(args, response) : end(...args))
}

function drop<T>(args: readonly unknown[], result: T): T {
  const callback = args.at(-1)
  if (typeof callback === 'function') process.nextTick(callback)
  return result
}

function readIfThere(file: string): Buffer | undefined {
  try {
    return readFileSync(file)
  } catch {
    // The program has removed it, so its 404 stands.
    return undefined
  }
}

function lastPartOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1)
}
