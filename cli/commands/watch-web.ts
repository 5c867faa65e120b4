import { once } from 'node:events'
import { currentSignal } from '../../index.ts'
import type { DashboardOptions } from '../dashboard/routes.ts'
import { serveDashboard } from '../dashboard/server.ts'
import type { Output } from '../kit/output/output.ts'

/** Serves the dashboard until it is cancelled. The mesh need not be running. */
export async function watchWeb(address: string, options: DashboardOptions, output: Output): Promise<void> {
  await using dashboard = await serveDashboard(address, options)
  await output.line(`the dashboard of mesh '${options.mesh}' is at ${dashboard.url}`)
  output.note(
    options.act
      ? 'anyone on this machine who has that address can stop actors'
      : 'it is read-only: --act adds controls',
  )
  const signal = currentSignal()
  if (!signal.aborted) await once(signal, 'abort')
}
