// What can be found out about a Caddy whose admin endpoint takes no connection.
import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempDisposable, writeFile } from 'node:fs/promises'
import { type IncomingMessage, request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { currentSignal } from '../../node/scopes/cancel-scope.ts'
import { LOCAL_PROBE_MS, whyNoConnection } from './caddy-admin.ts'
import type { Fault } from './proxy-report.ts'
import { globalOption } from './users-caddyfile.ts'

/** How long `caddy adapt` may take. @limit Internal */
const CADDY_ADAPT_MS = 10_000

const host = '127.0.0.1'

/** Tells the causes apart by who listens on Caddy's ports. @param caddyfile the text of the user's */
export async function explainAbsence(caddyfile: string, silence: string): Promise<Fault> {
  if (globalOption(caddyfile, 'admin') === 'off') return { code: 'ADMIN_OFF', why: "the Caddyfile has 'admin off'" }
  const http = Number(globalOption(caddyfile, 'http_port')) || 80
  const https = Number(globalOption(caddyfile, 'https_port')) || 443
  if (await isCaddyOn(http)) return { code: 'ADMIN_OFF', why: `Caddy runs, but ${silence}` }
  for (const port of [http, https]) {
    const isTaken = (await whyNoConnection({ host, port })) === undefined
    if (isTaken) return { code: 'PORT_TAKEN', why: `Caddy does not answer, and a program listens on its port ${port}` }
  }
  return { code: 'CADDY_STOPPED', why: `Caddy is stopped: ${silence}` }
}

async function isCaddyOn(port: number): Promise<boolean> {
  try {
    const sent = request({ host, port, method: 'HEAD', agent: false, signal: AbortSignal.timeout(LOCAL_PROBE_MS) })
    // An error after the answer does not matter.
    sent.on('error', () => {})
    const [response] = (await once(sent.end(), 'response')) as [IncomingMessage]
    sent.destroy()
    return response.headersDistinct['server']?.includes('Caddy') === true
  } catch {
    // Caddy would have answered.
    return false
  }
}

/** Parses a configuration with the `caddy` on the PATH. Returns its reason if it refuses. @throws if it cannot be run */
export async function parseOffline(text: string): Promise<string | undefined> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'greenroom-adapt-'))
  try {
    await writeFile(join(folder.path, 'Caddyfile'), text)
    const options = { cwd: folder.path, signal: currentSignal(), timeout: CADDY_ADAPT_MS, maxBuffer: 2 ** 26 }
    await promisify(execFile)('caddy', ['adapt', '--config', 'Caddyfile'], options)
    return undefined
  } catch (error) {
    const { code, stderr } = error as { code?: unknown; stderr: string }
    if (code !== 1) throw error
    return stderr.trim().split('\n').at(-1)!
  }
}
