import { waitAtMost } from '../../node/async/wait-at-most.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { InstanceFailed } from './folder-runner.ts'
import { scriptEnvironment } from './instance-environment.ts'
import type { ReleaseContext } from './release-context.ts'
import { ScriptProcess } from './script-process.ts'

/** What precedes the server in a start script, such as a build or a migration. It runs once for all instances. */
export class FirstPart {
  readonly #context: ReleaseContext
  readonly #signal: AbortSignal
  #run: Promise<void> | undefined
  #hasFailed = false

  /** @param signal stops it */
  constructor(context: ReleaseContext, signal: AbortSignal) {
    this.#context = context
    this.#signal = signal
  }

  /** Call it before each start of an instance. @throws InstanceFailed, or the signal's reason */
  async runOnce(): Promise<void> {
    const { before } = this.#context.release.start ?? {}
    if (before === undefined) return
    this.#run ??= this.#runAndJudge(before)
    await this.#run
  }

  /** Call it when an instance has failed. If the first part had failed too, the next start runs it again. */
  forgetFailure(): void {
    if (!this.#hasFailed) return
    this.#hasFailed = false
    this.#run = undefined
  }

  /** A migration tool may refuse the database of a later release. That must not block the way back. */
  async #runAndJudge(before: string): Promise<void> {
    const { name, release, hasServed, note } = this.#context
    this.#hasFailed = false
    try {
      await this.#execute(before, hasServed ? (release.start!.lenientBefore ?? before) : before)
    } catch (error) {
      this.#hasFailed = true
      if (!hasServed || !(error instanceof InstanceFailed)) throw error
      const cure = `'greenroom logs ${name}' has its output. Run a migration with --release-command instead`
      note(`${error.message}. ${name} starts anyway, because this release has served before; ${cure}`)
    }
  }

  async #execute(before: string, source: string): Promise<void> {
    const context = this.#context
    this.#signal.throwIfAborted()
    const script = new ScriptProcess(context, source, scriptEnvironment(context, 0))
    const unlisten = onAbort([this.#signal], () => void script.stop('all'))
    const how = await waitAtMost(context.startMs, script.ended)
    unlisten()
    if (how === undefined) await script.stop('all')
    this.#signal.throwIfAborted()
    if (how !== undefined && script.hasEndedHelpers) {
      const cure = 'Run a daemon in the foreground, as a deployment of its own with --name and --command'
      context.note(`'${before}' left a process in the background, which was ended before the server started. ${cure}`)
    }
    if (how !== undefined && script.child.exitCode === 0) return
    const why = how ?? `it has not ended within the ${context.startMs} ms of --start-timeout`
    throw new InstanceFailed(`'${before}' has failed: ${why}`, script.lastOutput.show())
  }
}
