import { once } from 'node:events'
import { currentSignal } from '../../index.ts'
import { serveDashboard } from '../dashboard/server.ts'
import type { Output } from '../kit/output/output.ts'
import { openBrowser } from './open-browser.ts'

/** Milliseconds between two polls of the mesh. */
const INTERVAL_MS = 1_000

export interface ShowOptions {
  /** The dashboard's loopback address. */
  readonly address: string
  /** Whether to open a browser. */
  readonly open: boolean
}

interface Shown extends ShowOptions {
  readonly mesh: string
  /** Whether the page may stop actors. */
  readonly act: boolean
  readonly browserEnv: NodeJS.ProcessEnv
}

/** Serves the dashboard and opens its stage, until it is cancelled. */
export async function showDashboard({ address, open, mesh, act, browserEnv }: Shown, output: Output): Promise<void> {
  await using dashboard = await serveDashboard(address, { mesh, act, intervalMs: INTERVAL_MS })
  const url = `${dashboard.url}/stage`
  await output.line(`the dashboard is at ${url}`)
  await output.line('Ctrl-C ends the demo')
  const failure = open ? await openBrowser(url, browserEnv) : undefined
  if (failure !== undefined) {
    const { port, host } = new URL(url)
    output.note(
      `no browser was opened (${failure}): open the address yourself, from elsewhere with 'ssh -L ${port}:${host}'`,
    )
  }
  const signal = currentSignal()
  if (!signal.aborted) await once(signal, 'abort')
}
