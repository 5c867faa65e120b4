import { cancelScope, failAfter } from '../../../index.ts'
import { chooseMesh, type MeshChoice } from './choose-mesh.ts'
import { watchForClosedPipe } from '../output/closed-pipe.ts'
import { type MeshView, openMeshView } from './mesh-view.ts'
import { openOutput, type Output } from '../output/output.ts'
import { currentIo, type Io } from '../io.ts'

/** Milliseconds that a subcommand has to clean up after a signal. */
const SIGNAL_GRACE_MS = 1_800

const EXIT_CODES = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const
type EndingSignal = keyof typeof EXIT_CODES

/** A subcommand that passes Ctrl-C on ends at the third within this time. @limit Internal */
// npx repeats each signal.
const IMPATIENCE_MS = 2_000

const diversions = new WeakMap<Io, () => boolean>()

export interface MeshCommandOptions extends MeshChoice {
  readonly json?: boolean
  /** Whether the subcommand goes on printing until it is stopped. */
  readonly follow?: boolean
  /** Timeout in milliseconds for connecting, and then for the subcommand's own waits. */
  readonly timeout?: number
}

/**
 * Connects to the chosen mesh, runs a subcommand and disconnects. Ctrl-C or a closed stdout cancels the subcommand,
 * including its remote calls.
 *
 * @param body returns the exit code; default 0
 */
export async function withMesh(
  options: MeshCommandOptions,
  body: (meshView: MeshView, output: Output) => Promise<number | void>,
): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    await using meshView = await within(options.timeout, async () => await openMeshView(mesh))
    return await body(meshView, output)
  })
}

/** Like {@link withMesh}, for a subcommand that also works while the mesh is not running. */
export async function withMeshName(
  options: MeshCommandOptions,
  body: (mesh: string, output: Output) => Promise<number | void>,
): Promise<number> {
  const output = openOutput(options.json === true)
  const mesh = chooseMesh(options)
  if (options.follow === true) watchForClosedPipe()
  let code = 0
  await cancelScope(async (scope) => {
    output.unread.addEventListener('abort', () => scope.cancel('standard output was closed'), { once: true })
    const release = onSignal((signal) => {
      code = EXIT_CODES[signal]
      scope.cancel(`${signal} was received`)
    })
    try {
      const result = await body(mesh, output)
      if (code === 0) code = result ?? 0
    } finally {
      release()
    }
  })
  return code
}

/** Runs a function for as long as `--timeout` allows. @throws DeadlineExceeded */
export async function within<T>(timeoutMs: number | undefined, body: () => Promise<T>): Promise<T> {
  return timeoutMs === undefined ? await body() : await failAfter(timeoutMs, body)
}

/**
 * Passes Ctrl-C on until the result is disposed, instead of ending the subcommand.
 *
 * @param pass returns false if there is nothing to pass it to
 */
export function divertInterrupts(pass: () => boolean): Disposable {
  const io = currentIo()
  let times: number[] = []
  diversions.set(io, () => {
    const now = performance.now()
    times = [...times.filter((at) => now - at < IMPATIENCE_MS), now]
    return times.length < 3 && pass()
  })
  return { [Symbol.dispose]: () => void diversions.delete(io) }
}

function onSignal(end: (signal: EndingSignal) => void): () => void {
  const io = currentIo()
  let timer: NodeJS.Timeout | undefined
  const listener = (signal: NodeJS.Signals): void => {
    const known = signal as EndingSignal
    if (known === 'SIGINT' && diversions.get(io)?.() === true) return
    if (timer !== undefined) io.exit(EXIT_CODES[known])
    timer = setTimeout(() => io.exit(EXIT_CODES[known]), SIGNAL_GRACE_MS)
    end(known)
  }
  for (const signal of Object.keys(EXIT_CODES) as EndingSignal[]) io.on(signal, listener)
  return () => {
    clearTimeout(timer)
    for (const signal of Object.keys(EXIT_CODES) as EndingSignal[]) io.off(signal, listener)
  }
}
