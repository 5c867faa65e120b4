import { areaLog } from '../../../node/actor/log.ts'
import { setNewest } from '../../../node/async/bounded.ts'
import { describeError, ProtocolError, RemoteActorError, showActor } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { withLoopTimeout } from '../../../node/scopes/loop-timer.ts'
import { shortageOf } from '../../../node/system/shortage.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { PlacementAttempt } from '../../../nursery/runtime/feature.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import { exposedAt, type ExposedModule } from '../../../rpc/functions/exposed.ts'
import { statOf } from '../../code/scan/resolver.ts'
import { isOwnFile } from '../../../rpc/functions/exposed.ts'
import { COMPARE_CODE, type Difference } from './builtins.ts'
import { OwnCopies, type OwnFile } from './own-copies.ts'

/**
 * The time for a host to compare a module. After that, the module counts as one that cannot be compared.
 * @limit Internal
 */
const COMPARE_TIMEOUT_MS = 30_000
/** Files that a message names. The rest are counted. @limit Internal */
const MAX_NAMED_FILES = 8
/** Warnings that are remembered. An older one may be repeated. @limit Internal */
const MAX_WARNED = 1_000

const SHIP = 'ship the code (ship: true, or greenroom run --ship)'

type StaleFile = OwnFile & Pick<Difference, 'mark'>

/** An owner's side: makes sure that a host would run the code that this program has loaded. */
export class OwnerCheck {
  readonly #runtime: ActorRuntime
  readonly #copies = new OwnCopies()
  /** The last warning for each host and its modules, until they are the same again. */
  readonly #warned = new Map<string, string>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
  }

  /**
   * Warns once of each difference, also if it refuses, because the next host may take the actor.
   *
   * @throws Error with `'refuse'`, if the host's code differs or cannot be compared
   */
  async check(attempt: PlacementAttempt, policy: 'warn' | 'refuse', isShipped: boolean): Promise<undefined> {
    const modules = attempt.spec.modules.filter(isOwnFile)
    const why = await this.#whyStale(attempt, modules, isShipped).catch((cause: unknown) => {
      // Shipping has read the same files, and has other limits.
      if (isShipped) return undefined
      const cure = shortageOf(cause instanceof RemoteActorError ? cause.cause : cause)
      const failure = `its code could not be compared: ${describeError(cause)}${cure === undefined ? '' : `: ${cure}`}`
      // A host that is unreachable or denies the right is passed over like one that refuses the start.
      if (policy === 'refuse') throw new Error(failure, { cause })
      return failure
    })
    attempt.signal.throwIfAborted()
    const key = JSON.stringify([attempt.host.id, modules.map(({ url }) => url)])
    if (why === undefined) return void this.#warned.delete(key)
    if (this.#warned.get(key) !== why)
      this.#runtime.scope.run(() => areaLog('nursery').warn(`host ${showActor(attempt.host)}: ${why}`))
    setNewest(this.#warned, key, why, MAX_WARNED)
    if (policy === 'refuse') throw new Error(`${why}. To run it all the same, set staleCode: 'allow'`)
    return undefined
  }

  async #whyStale(
    attempt: PlacementAttempt,
    modules: ExposedModule[],
    isShipped: boolean,
  ): Promise<string | undefined> {
    const stale = new Map<string, StaleFile>()
    for (const module of modules) {
      const files = await this.#copies.filesOf(module)
      const edited = files.find(({ editedAt }) => editedAt > exposedAt(module))
      if (edited !== undefined) return restartFor(edited)
      if (isShipped || files.length === 0) continue
      for (const { file, mark } of await this.#ask(attempt, module, files))
        stale.set(files[file]!.path, { ...files[file]!, mark })
    }
    return stale.size === 0 ? undefined : explain([...stale.values()])
  }

  async #ask(
    { host, signal }: PlacementAttempt,
    { namespace }: ExposedModule,
    files: OwnFile[],
  ): Promise<Difference[]> {
    const { rpc, scope } = this.#runtime
    const copy = { namespace, files: files.map((file) => file.copy) }
    const answer = await withLoopTimeout(
      COMPARE_TIMEOUT_MS,
      async (within) =>
        await CancelScope.beside(scope).run(() => ask(rpc.portal(host).with({ signal: within }), COMPARE_CODE, copy)),
      { signal },
    )
    const shape = v.list(v.object({ file: v.integer(0, files.length - 1), mark: v.text(0, 64) }), files.length)
    return v.read(shape, answer, (why) => new ProtocolError(`its answer is malformed: ${why}`))
  }
}

function restartFor({ copy }: OwnFile): string {
  return `${copy.name} has changed here since this program started, so restart the program`
}

function explain(stale: readonly StaleFile[]): string {
  const names = stale.slice(0, MAX_NAMED_FILES).map(({ copy, mark }) => copy.name + (mark === '' ? ' (missing)' : ''))
  const more = stale.length > names.length ? ` and ${stale.length - names.length} more` : ''
  // The host may have the newer code. File times cannot tell, because copies and checkouts set them.
  const edited = stale.find(({ path }) => (statOf(path)?.mtimeMs ?? Infinity) > performance.timeOrigin)
  const cure =
    edited === undefined
      ? `Copy the files there, or ${SHIP}. If the host has the newer code, update this program`
      : `${restartFor(edited)}. If the host's copy is old too, copy the file there, or ${SHIP}`
  return `its code differs from this program's in ${names.join(', ')}${more}. ${cure}`
}
