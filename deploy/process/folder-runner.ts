import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { hasSignals } from '../../node/system/platform.ts'
import type { ChildExit } from '../../nursery/supervision/supervisor.ts'
import { shellQuote } from '../../node/system/shell-quote.ts'
import { currentDebugHooks } from '../../rpc/debug-hooks.ts'
import type { Start } from '../records/deployment.ts'
import { scaled, SCRIPT_GRACE_MS } from '../waits.ts'
import { scriptEnvironment } from './instance-environment.ts'
import { limitMemory, MEMORY_KILL_FACTOR } from './memory-limit.ts'
import type { PreloadLink } from './preload-link.ts'
import type { ReleaseContext } from './release-context.ts'
import type { RunInstance, Runner } from './runner.ts'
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
  readonly #instance: RunInstance
  #running: { readonly script: ScriptProcess; readonly link: PreloadLink; stopping?: Promise<void> } | undefined

  constructor(context: ReleaseContext, instance: RunInstance) {
    this.#context = context
    this.#instance = instance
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
    this.#limitMemory(script, link)
    this.#instance.recorder.up()
    void script.ended.then((how) => {
      if (running.stopping !== undefined) return
      onExit({ kind: 'abnormal', error: new InstanceFailed(how, script.lastOutput.show()) })
    })
  }

  async finishCalls(why: string): Promise<void> {
    await this.#running?.link.finishCalls(why)
  }

  /** `stop` adds the last part of the drain time, which a cancel does not cut short. */
  async finishWork(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    const { script, link } = running
    script.terminate(whoGetsSignal(link))
    // A handler with `server.close()` waits for connections that never end, and their clients must not wait for the kill.
    const cutting = setTimeout(() => link.cutConnections(), this.graceMs).unref()
    script.child.once('exit', () => clearTimeout(cutting))
    await waitAtMost(Math.max(0, this.#context.release.drainMs - this.graceMs), script.ended)
  }

  async stop(): Promise<void> {
    const running = this.#running
    if (running === undefined) return
    running.stopping ??= running.script.stop(whoGetsSignal(running.link))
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
    const env = scriptEnvironment(context, this.#instance.index)
    if (memoryMb !== undefined) {
      // V8 lets garbage grow towards this size. Only a process with the preload can be asked to free it earlier.
      const heapMb = start!.isSimple ? MEMORY_KILL_FACTOR * memoryMb : memoryMb
      env['NODE_OPTIONS'] = `--max-old-space-size=${heapMb} ${env['NODE_OPTIONS'] ?? ''}`
    }
    if (!start!.isSimple) return new ScriptProcess(context, plainScript(start!), env)
    const variables = { ...env, ...link.variables() }
    return new ScriptProcess(context, preloadingScript(start!, link), variables, { hasChannel: true })
  }

  #limitMemory(script: ScriptProcess, link: PreloadLink): void {
    const { memoryMb } = this.#context.release.settings ?? {}
    const { child } = script
    if (memoryMb === undefined || child.pid === undefined) return
    const limited = {
      pid: child.pid,
      measured: 'with descendants',
      collectGarbage: async () => await link.collectGarbage(),
      onExceeded: this.#instance.onOverMemory,
      kill: (why: string) => script.kill(why),
    } as const
    child.once('exit', limitMemory(limited, memoryMb))
  }
}

function whoGetsSignal({ isAttached }: PreloadLink): 'program' | 'all' {
  return isAttached ? 'program' : 'all'
}

/** With `exec`, the program is the root's direct child, as the preload requires. The script may set `NODE_OPTIONS` itself. */
function preloadingScript({ setup = ':', run }: Start, { nodeOption }: PreloadLink): string {
  return `${setup} && export NODE_OPTIONS=${shellQuote(nodeOption)}" \${NODE_OPTIONS-}" && exec ${run}`
}

/** With a trap, the shell waits while its commands handle SIGTERM. Its own exit would end them early. */
function plainScript({ setup = ':', run }: Start): string {
  return hasSignals ? `trap exit TERM; ${setup} && ${run}` : run
}
