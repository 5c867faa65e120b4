import { areaLog } from '../../../node/actor/log.ts'
import { type ActorRef, describeError, ProtocolError, showActor } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { CancelScope } from '../../../node/scopes/cancel-scope.ts'
import { withLoopTimeout } from '../../../node/scopes/loop-timer.ts'
import type { ActorProcess } from '../../../nursery/process/actor-process.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import type { PlacementAttempt } from '../../../nursery/runtime/feature.ts'
import { ask } from '../../../rpc/functions/define-builtin.ts'
import type { ExposedModule } from '../../../rpc/functions/exposed.ts'
import { statOf } from '../../code/scan/resolver.ts'
import { COMPARE_CODE, type Difference } from './builtins.ts'
import { OwnCopies, type OwnFile } from './own-copies.ts'

/**
 * The time for a host to compare a module. After that, the module counts as one that cannot be compared.
 * @limit Internal
 */
const COMPARE_TIMEOUT_MS = 30_000
/** Files that a message names. The rest are counted. @limit Internal */
const MAX_NAMED_FILES = 8

const SHIP = 'ship the code (ship: true, or greenroom run --ship)'

type StaleFile = OwnFile & Pick<Difference, 'mark'>

interface HostState {
  /** The mark of each file that a warning has named, by path, until the file is the same again. */
  readonly warned: Map<string, string>
  readonly pending: Set<Promise<unknown>>
  /** Why the last comparison failed. */
  failure?: string | undefined
  hasWarnedOfFailure?: boolean
}

/** An owner's side: asks each host to compare, and warns once of each difference. */
export class OwnerCheck {
  readonly #runtime: ActorRuntime
  readonly #copies = new OwnCopies()
  readonly #hosts = new Map<string, HostState>()

  constructor(runtime: ActorRuntime) {
    this.#runtime = runtime
  }

  /** @throws Error if the host's code differs or cannot be compared */
  async requireSame(attempt: PlacementAttempt): Promise<undefined> {
    const state = this.#stateOf(attempt.host)
    const stale = await this.#compare(attempt, state)
    attempt.signal.throwIfAborted()
    if (stale?.length === 0) return undefined
    if (stale === undefined) this.#warnOfFailure(attempt.host, state)
    const why = stale === undefined ? `its code could not be compared: ${state.failure}` : explain(stale)
    throw new Error(`staleCode is 'refuse', and ${why}`)
  }

  /** Compares while the actor boots. */
  begin(attempt: PlacementAttempt): void {
    const state = this.#stateOf(attempt.host)
    const compared: Promise<unknown> = this.#compare(attempt, state).finally(() => state.pending.delete(compared))
    state.pending.add(compared)
  }

  /** Lets the warning come before the actor's first result. A host that starts nothing needs no word of a failure. */
  async finish({ host, exited }: ActorProcess): Promise<void> {
    const state = this.#stateOf(host!)
    await Promise.race([Promise.all(state.pending), exited])
    this.#warnOfFailure(host!, state)
  }

  /** Returns the files that differ, or undefined after a failure. */
  async #compare(attempt: PlacementAttempt, state: HostState): Promise<StaleFile[] | undefined> {
    const stale = new Map<string, StaleFile>()
    const compare = async (module: ExposedModule): Promise<OwnFile[]> => {
      const files = await this.#copies.filesOf(module)
      for (const { file, mark } of files.length === 0 ? [] : await this.#ask(attempt, module, files))
        stale.set(files[file]!.path, { ...files[file]!, mark })
      return files
    }
    try {
      const compared = await Promise.all(attempt.spec.modules.filter((one) => typeof one !== 'string').map(compare))
      for (const { path } of compared.flat()) if (!stale.has(path)) state.warned.delete(path)
    } catch (error) {
      if (!attempt.signal.aborted) state.failure = describeError(error)
      return undefined
    }
    state.failure = undefined
    const news = [...stale.values()].filter(({ path, mark }) => state.warned.get(path) !== mark)
    for (const { path, mark } of news) state.warned.set(path, mark)
    if (news.length > 0) this.#warn(attempt.host, explain(news))
    return [...stale.values()]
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

  #stateOf({ id }: ActorRef): HostState {
    const { registry } = this.#runtime.discovery.state
    for (const known of this.#hosts.keys())
      if (known !== id && registry.get(known) === undefined) this.#hosts.delete(known)
    return this.#hosts.getOrInsertComputed(id, () => ({ warned: new Map(), pending: new Set() }))
  }

  #warnOfFailure(host: ActorRef, state: HostState): void {
    if (state.failure !== undefined && state.hasWarnedOfFailure !== true)
      this.#warn(host, `its code could not be compared with this program's, and may be stale: ${state.failure}`)
    state.hasWarnedOfFailure = state.failure !== undefined
  }

  #warn(host: ActorRef, message: string): void {
    this.#runtime.scope.run(() => areaLog('nursery').warn(`host ${showActor(host)}: ${message}`))
  }
}

function explain(stale: readonly StaleFile[]): string {
  const names = stale.slice(0, MAX_NAMED_FILES).map(({ copy, mark }) => copy.name + (mark === '' ? ' (missing)' : ''))
  const more = stale.length > names.length ? ` and ${stale.length - names.length} more` : ''
  // The host may have the newer code. File times cannot tell, because copies and checkouts set them.
  const edited = stale.find(({ path }) => (statOf(path)?.mtimeMs ?? Infinity) > performance.timeOrigin)
  const cure =
    edited === undefined
      ? `Copy the files there, or ${SHIP}. If the host has the newer code, update this program`
      : `${edited.copy.name} has changed here since this program started, so restart the program. If the host's copy is old too, copy the file there, or ${SHIP}`
  return `its code differs from this program's in ${names.join(', ')}${more}. ${cure}`
}
