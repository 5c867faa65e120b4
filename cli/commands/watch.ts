import { type WriteStream } from 'node:tty'
import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import { withMeshName } from '../kit/mesh/with-mesh.ts'
import { openMeshView } from '../kit/mesh/mesh-view.ts'
import type { Output } from '../kit/output/output.ts'
import { currentIo } from '../kit/io.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** Default refresh interval in milliseconds. */
export const WATCH_INTERVAL_MS = 1_000
/** The minimum interval, which bounds the load on the mesh. */
const MIN_WATCH_INTERVAL_MS = 250

/** Shows the dashboard, in the terminal or in a browser, until the user quits. Returns the exit code. */
export async function watch(options: InspectOptions['watch']): Promise<number> {
  const { interval = WATCH_INTERVAL_MS, demo = false, act = false, web } = options
  if (web === undefined && act) throw badOption('--act requires --web')
  if (web === undefined) checkTerminal()
  if (interval < MIN_WATCH_INTERVAL_MS)
    throw new CommandError(
      'TOO_OFTEN',
      EXIT.usage,
      `--interval must be at least ${MIN_WATCH_INTERVAL_MS} ms, got ${interval} ms`,
    )
  const show = async (mesh: string, output: Output): Promise<void> => {
    if (web === undefined) return await watchInTerminal(mesh, interval)
    const { watchWeb } = await import('./watch-web.ts')
    await watchWeb(web === true ? ':0' : web, { mesh, act, intervalMs: interval }, output)
  }
  if (!demo) return await withMeshName(options, show)
  const { withLocalShop } = await import('../demo/local-shop.ts')
  return await withLocalShop(show)
}

async function watchInTerminal(mesh: string, intervalMs: number): Promise<void> {
  await using meshView = await openMeshView(mesh)
  const { runScreen } = await import('../watch/run-screen.ts')
  await runScreen(meshView, intervalMs, { coloured: isColoured() })
}

/** @throws CommandError without an interactive terminal */
function checkTerminal(): void {
  const instead = "'greenroom top --follow' and 'greenroom events --follow' print lines"
  const { stdin, stdout, env } = currentIo()
  if (!stdout.isTTY || !stdin.isTTY)
    throw new CommandError(
      'NO_TERMINAL',
      EXIT.usage,
      `watch needs a terminal to draw on and to read keys from: ${instead}`,
    )
  if (env['TERM'] === 'dumb' || env['TERM'] === '')
    throw new CommandError('DUMB_TERMINAL', EXIT.usage, `this terminal cannot move its cursor (TERM=dumb): ${instead}`)
}

function isColoured(): boolean {
  return (process.stdout as WriteStream).getColorDepth() > 1 && !process.env['NO_COLOR']
}
