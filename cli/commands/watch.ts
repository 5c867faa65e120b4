import { type WriteStream } from 'node:tty'
import { badOption, CommandError, EXIT } from '../kit/command-error.ts'
import { withMesh } from '../kit/mesh/with-mesh.ts'
import { openMeshView } from '../kit/mesh/mesh-view.ts'
import { currentIo } from '../kit/io.ts'
import type { InspectOptions } from '../declare/inspect.ts'

/** Default refresh interval in milliseconds. */
export const WATCH_INTERVAL_MS = 1_000
/** The minimum interval, which bounds the load on the mesh. */
const MIN_WATCH_INTERVAL_MS = 250

/** Shows the dashboard, in the terminal or in a browser, until the user quits. Returns the exit code. */
export async function watch(options: InspectOptions['watch']): Promise<number> {
  const { interval = WATCH_INTERVAL_MS, demo = false, web } = options
  if (web === undefined && options.act === true) throw badOption('--act requires --web')
  if (web === undefined) checkTerminal()
  if (interval < MIN_WATCH_INTERVAL_MS)
    throw new CommandError(
      'TOO_OFTEN',
      EXIT.usage,
      `--interval must be at least ${MIN_WATCH_INTERVAL_MS} ms, got ${interval} ms`,
    )
  if (web !== undefined)
    return await (await import('./watch-web.ts')).watchWeb(web === true ? ':0' : web, interval, options)
  const see = demo ? async () => await (await import('../watch/demo/open-demo.ts')).openDemo() : openMeshView
  const code = await withMesh(
    options,
    async (meshView) => {
      const { runScreen } = await import('../watch/run-screen.ts')
      await runScreen(meshView, interval, { coloured: isColoured(), showErrors: !demo })
    },
    see,
  )
  // The demo mesh lives in this process, so it needs no graceful shutdown.
  if (demo) process.exit(code)
  return code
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
