import { once } from 'node:events'
import { currentSignal } from '../../index.ts'
import { serveDashboard } from '../dashboard/server.ts'
import { withMeshName } from '../kit/mesh/with-mesh.ts'
import { holdErrors } from '../watch/hold-errors.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** Serves the dashboard until a signal arrives. The mesh need not be running. Returns the exit code. */
export async function watchWeb(address: string, intervalMs: number, options: InspectOptions['watch']): Promise<number> {
  const { act = false, demo = false } = options
  return await withMeshName(options, async (chosen, output) => {
    const mesh = demo ? 'demo' : chosen
    const connect = demo ? await (await import('../watch/demo/open-demo.ts')).startDemo() : undefined
    await using dashboard = await serveDashboard(address, { mesh, act, intervalMs, connect })
    await output.line(`the dashboard of mesh '${mesh}' is at ${dashboard.url}`)
    output.note(
      act ? 'anyone on this machine who has that address can stop actors' : 'it is read-only: --act adds controls',
    )
    // The demo's log would scroll the address away.
    const restore = demo ? holdErrors() : undefined
    const signal = currentSignal()
    if (!signal.aborted) await once(signal, 'abort')
    restore?.(false)
  })
}
