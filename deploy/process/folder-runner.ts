import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { hasSignals } from '../../node/system/platform.ts'
import type { ChildRecorder } from '../../nursery/events/report.ts'
import type { ChildExit } from '../../nursery/supervision/supervisor.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { currentDebugHooks } from '../../rpc/debug-hooks.ts'
import type { Start } from '../records/deployment.ts'
import { scaled, SCRIPT_GRACE_MS } from '../waits.ts'
import { scriptEnvironment } from './instance-environment.ts'
import { watchMemory } from './memory-limit.ts'
import type { PreloadLink } from './preload-link.ts'
import type { ReleaseContext } from './release-context.ts'
import type { Runner } from './runner.ts'
import { ScriptProcess } from './script-process.ts'

/** A failed instance. Its last output is apart from the message, because the log has those lines already. */
export class InstanceFailed extends GreenroomError {
  readonly output: string

  constructor(message: string, output: string) {
    super('DEPLOY_FAILED', message)
    this.output = output
  }
}

/** Runs a folder's start script. */
export class FolderRunner implements Runner {
  readonly id = undefined
  readonly graceMs = scaled(SCRIPT_GRACE_MS)
  readonly #context: ReleaseContext
  readonly #index: number
  readonly #recorder: ChildRecorder
  #running: { readonly script: ScriptProcess; readonly link: PreloadLink; stopping?: Promise<void> } | undefined

  constructor(context: ReleaseContext, index: number, recorder: ChildRecorder) {
    this.#context = context
    this.#index = index
    this.#recorder = recorder
  }

  /** An instance that joins the mesh has the deployment's name. Its id is not known here, so any such actor counts. */
  get isPaused(): boolean {
    const { runtime, name } = this.#context
    return runtime.discovery.state.registry
      .find(name)
      .some(({ peerId }) => currentDebugHooks()?.isPaused(peerId) === true)
  }

  async start(link: PreloadLink, onExit: (exit: ChildExit) => void): Promise<void> {
    const script = this.#spawn(link)
    this.#running = { script, link }
    const running = this.#running
    link.connect(script.child)
    this.#limitMemory(script)
    this.#recorder.up()
    void script.ended.then((how) => {
      if (running.stopping !== undefined) return
      onExit({ kind: 'abnormal', error: new InstanceFailed(how, script.lastOutput.show()) })
    })
  }

  async finishCalls(why: string): Promise<void> {
    await this.#running?.link.finishCalls(why)
  }

  async stop(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    running.stopping ??= running.script.stop(running.link.isAttached ? 'program' : 'all')
    await running.stopping
  }

  kill(why: string): void {
    this.#running?.script.kill(why)
  }

  lastOutput(): string {
    return this.#running?.script.lastOutput.show() ?? ''
  }

  #spawn(link: PreloadLink): ScriptProcess {
    const context = this.#context
    const { start, settings: { memoryMb } = {} } = context.release
    const env = scriptEnvironment(context, this.#index)
    // V8 would otherwise let garbage grow beyond the limit.
    if (memoryMb !== undefined) env['NODE_OPTIONS'] = `--max-old-space-size=${memoryMb} ${env['NODE_OPTIONS'] ?? ''}`
    if (!start!.isSimple) return new ScriptProcess(context, plainScript(start!), env, false)
    return new ScriptProcess(context, preloadingScript(start!, link), { ...env, ...link.variables() }, true)
  }

  #limitMemory(script: ScriptProcess): void {
    const { memoryMb } = this.#context.release.settings ?? {}
    const { child } = script
    if (memoryMb === undefined || child.pid === undefined) return
    const stop = watchMemory(child.pid, memoryMb, (usedMb) =>
      script.kill(`it used ${Math.ceil(usedMb)} MiB of memory, and --memory allows ${memoryMb} MiB`),
    )
    child.once('exit', stop)
  }
}

/** Runs what precedes the server in a start script, such as a migration. @throws InstanceFailed, or the signal's reason */
export async function runBefore(context: ReleaseContext, before: string, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  const script = new ScriptProcess(context, before, scriptEnvironment(context, 0), false)
  const unlisten = onAbort([signal], () => void script.stop('all'))
  const how = await waitAtMost(context.startMs, script.ended)
  unlisten()
  if (how === undefined) await script.stop('all')
  signal.throwIfAborted()
  if (how !== undefined && script.child.exitCode === 0) return
  const why = how ?? `it has not ended within the ${context.startMs} ms of --start-timeout`
  throw new InstanceFailed(`'${before}' has failed: ${why}`, script.lastOutput.show())
}

/** With `exec`, the program is the root's direct child, as the preload requires. The script may set `NODE_OPTIONS` itself. */
function preloadingScript({ setup = ':', run }: Start, { nodeOption }: PreloadLink): string {
  return `${setup} && export NODE_OPTIONS=${shellQuote(nodeOption)}" \${NODE_OPTIONS-}" && exec ${run}`
}

/** With a trap, the shell waits while its commands handle SIGTERM. Its own exit would end them early. */
function plainScript({ setup = ':', run }: Start): string {
  return hasSignals ? `trap exit TERM; ${setup} && ${run}` : run
}
