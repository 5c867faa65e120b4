import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import type { AddressInfo } from 'node:net'
import { currentSignal } from '../../index.ts'
import { readEnv } from '../../node/input/environment.ts'
import { HttpServer } from '../../node/network/http-server.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { describeFailure } from '../kit/command-error.ts'

/** Milliseconds that a browser has to ask for the page. @limit Internal */
const BROWSER_START_MS = 60_000
/** Connections to the server that redirects it. @limit Internal */
const MAX_REDIRECT_CONNECTIONS = 16

/**
 * Opens a URL in the user's browser. Returns why it could not, or undefined once the browser has come.
 *
 * Other users can read a command line, so the browser gets an address that leads to the URL and its token only once.
 */
export async function openBrowser(url: string, env: NodeJS.ProcessEnv): Promise<string | undefined> {
  const [program, ...args] = openerIn(env)
  if (program === undefined) return 'there is no display'
  const outcome = Promise.withResolvers<string | undefined>()
  using redirect = await redirectOnce(url, () => outcome.resolve(undefined))
  // Detached, so that Ctrl-C does not close a browser that this has started.
  const opener = spawn(program, [...args, redirect.url], { env, stdio: 'ignore', detached: true })
  opener.unref()
  opener.once('error', (error) => outcome.resolve(describeFailure(error)))
  opener.once('exit', (code, signal) => {
    if (code !== 0) outcome.resolve(`${program} ended with ${signal ?? `code ${code}`}`)
  })
  const late = setTimeout(outcome.resolve, BROWSER_START_MS, `none came within ${BROWSER_START_MS / 1_000} s`)
  const unlisten = onAbort([currentSignal()], outcome.reject)
  try {
    return await outcome.promise
  } finally {
    clearTimeout(late)
    unlisten()
  }
}

/** The command that opens a URL; empty without a display. */
function openerIn(env: NodeJS.ProcessEnv): string[] {
  const chosen = readEnv('BROWSER', env)
  if (chosen !== undefined) return [chosen]
  if (process.platform === 'darwin') return ['open']
  if (process.platform === 'win32') return ['rundll32', 'url.dll,FileProtocolHandler']
  return env['DISPLAY'] || env['WAYLAND_DISPLAY'] ? ['xdg-open'] : []
}

async function redirectOnce(location: string, onUsed: () => void): Promise<Disposable & { readonly url: string }> {
  const path = `/${randomUUID()}`
  let isUsed = false
  const server = new HttpServer(MAX_REDIRECT_CONNECTIONS, BROWSER_START_MS).serve((request, response) => {
    if (isUsed || request.method !== 'GET' || request.url !== path) return void response.writeHead(404).end()
    isUsed = true
    response.writeHead(302, { location }).end(onUsed)
  })
  await once(server.listen({ host: '127.0.0.1', port: 0 }), 'listening')
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}${path}`,
    [Symbol.dispose]() {
      server.close()
      server.closeAllConnections()
    },
  }
}
