// Runs a workflow's function once, and gives it its `flow`.
import { describeError } from '../../../node/errors/errors.ts'
import { isAnyCancellationError } from '../../../node/scopes/cancellation-errors.ts'
import { checkBody } from '../../../node/scopes/timeouts.ts'
import { copyValue } from '../../../rpc/codec/codec.ts'
import { InstanceRefused } from '../../../rpc/codec/unsupported-values.ts'
import type { Flow, FlowNursery, FlowNurseryOptions, ReceiveOptions } from '../../kind/flow-types.ts'
import type { Kind } from '../../kind/kind.ts'
import { checkName, joinId, retriedId } from '../../kind/run-names.ts'
import { describeUnknownSignal } from '../../kind/workflow-definition.ts'
import { looksLikeTimestamp } from '../../kind/option-types.ts'
import { Branches, type Surroundings } from './branches.ts'
import { currentSite, showCallSite, whyNoTraces } from '../format/call-site.ts'
import { type Effects, never, valueOf } from './effects.ts'
import { ErrorPlaces } from '../format/error-places.ts'
import {
  encodeShown,
  readNurseryOptions,
  readReceiveOptions,
  readSignalNames,
  readWhen,
} from '../format/flow-arguments.ts'
import { logForUsers } from '../format/for-users.ts'
import { encodeValue, type OperationResult, type Journal } from '../format/journal.ts'
import { NurseryBlock } from './nursery-block.ts'
import { OperationNames } from '../format/operation-names.ts'
import type { Finish } from '../format/operation-types.ts'
import { afterMicrotasks, PromiseWatch, unwatched } from './promise-watch.ts'
import { Replay } from './replay.ts'
import { type Outcome, type Run, RUN_SCOPE } from '../format/run.ts'
import { Sequencer } from './sequencer.ts'
import { checkWhole, toSend } from '../format/to-send.ts'
import { readStep } from './step-attempt.ts'

const WHOLE_RUN: Surroundings = { nurseries: [], scopes: [RUN_SCOPE] }

type Block = (nursery: FlowNursery) => unknown

export class Execution {
  readonly #kind: Kind
  readonly #key: string
  readonly #user: string | undefined
  readonly #journal: Journal
  readonly #replay: Replay
  readonly #effects: Effects
  readonly #sequencer: Sequencer
  readonly #places: ErrorPlaces
  readonly #branches = new Branches((isIgnored) => this.#onOtherScope(isIgnored))
  readonly #watch: PromiseWatch = new PromiseWatch(() => this.#sequencer.refuseLateRace())
  readonly #names: OperationNames
  /** The encoded arguments of `flow.restart`. */
  #nextArguments: Uint8Array | undefined

  constructor(kind: Kind, key: string, run: Run, journal: Journal, effects: Effects) {
    this.#kind = kind
    this.#key = key
    this.#user = run.user
    this.#journal = journal
    this.#replay = new Replay(kind.workflow!, journal, run)
    this.#names = new OperationNames(kind.workflow!, journal, run)
    this.#effects = effects
    this.#places = new ErrorPlaces(journal)
    this.#sequencer = new Sequencer(run, this.#replay, effects, this.#watch)
  }

  /** Never settles. The function's end goes to `finish`, `restart` or `replayMismatch` of the effects. */
  async run(): Promise<never> {
    // The program may have frozen `Error` since this replica started.
    const noTraces = Object.isFrozen(Error) ? whyNoTraces() : undefined
    if (noTraces !== undefined) return await this.#effects.replayMismatch(noTraces)
    // The hooks slow every promise in the process, so the replica's other microtasks go first.
    await afterMicrotasks()
    const call = (): unknown => this.#kind.workflow!.fn(this.#flow(), ...this.#journal.args)
    // Branches can outlast the function, so they need its scope until they are closed.
    const outcome = await this.#branches.run(WHOLE_RUN, async () => {
      const returned = await outcomeOf(
        new Promise((resolve) => {
          this.#watch.start()
          resolve(call())
        }),
      )
      this.#effects.observer?.recordEnded(returned)
      await this.#watch.outside(() => this.#sequencer.close('error' in returned))
      return returned
    })
    const problem = this.#refuseEnd(outcome)
    if (problem !== undefined) return await this.#effects.replayMismatch(problem)
    if ('value' in outcome && this.#nextArguments !== undefined) return await this.#effects.restart(this.#nextArguments)
    const finish = this.#finishOf(outcome)
    if (finish instanceof InstanceRefused) return await this.#effects.replayMismatch(finish.message)
    return await this.#effects.finish(finish)
  }

  /** The methods of `flow` need no `this`, so a workflow may destructure it. */
  #flow(): Flow {
    const begin = <T>(operation: () => Promise<T>): Promise<T> =>
      this.#watch.adopt(unwatched(() => this.#places.trace(operation)))
    const flow = {
      key: this.#key,
      user: this.#user,
      step: (name: string, fn: unknown, retry: unknown) =>
        this.#effects.observer?.replaceStep?.(name) ?? begin(() => this.#step(name, fn, retry)),
      sleep: (name: string, when: unknown) => begin(() => this.#sleep(name, when)),
      receive: (names: unknown, options = {}) => begin(() => this.#receive(names, options)),
      nursery: (name: string, body: Block, options = {}) =>
        begin(() => this.#nursery(name, body, options).then(valueOf)),
      call: (...args: Parameters<FlowNursery['start']>) => begin(() => this.#call(...args)),
      shield: (body: () => unknown) => this.#watch.adopt(this.#shield(body)),
      restart: (...args: unknown[]) => this.#restart(args),
      show: (value: unknown) => this.#show(value),
      now: () => this.#sequencer.readTime(),
    }
    return flow as Flow
  }

  async #step(name: string, fn: unknown, retry: unknown): Promise<unknown> {
    checkName(name, "a step's name")
    const code = readStep(name, fn, retry, this.#places.site)
    this.#refuseTimestamp(name, code.delayMs)
    const around = this.#around()
    const id = this.#names.nextId(name)
    const undone = this.#journal.undone.get(id)
    const operation = {
      type: 'step',
      id,
      scopes: around.scopes,
      keyId: undone === undefined ? id : `${id}~${undone}`,
    } as const
    let result = await this.#sequencer.step(operation, code, around)
    for (let retries = 1; result.isRetried === true; retries++) {
      const held = this.#sequencer.holdRetry(result.id!)
      if (held !== undefined) await held
      result = await this.#sequencer.step({ ...operation, id: retriedId(id, retries) }, code, around)
    }
    if (result.place !== undefined) this.#places.record(result.error, result.place)
    return valueOf(result)
  }

  async #sleep(name: string, given: unknown): Promise<void> {
    checkName(name, "a sleep's name")
    const when = readWhen(given)
    this.#refuseTimestamp(name, given)
    const around = this.#around()
    valueOf(
      await this.#sequencer.runExclusive(
        { type: 'sleep', id: this.#names.nextId(name), scopes: around.scopes, when },
        around,
      ),
    )
  }

  /** A receive of several signals is stored under the first name, so that later code can add names to the list. */
  async #receive(given: unknown, options: ReceiveOptions): Promise<unknown> {
    const names = readSignalNames(given)
    const limits = readReceiveOptions(options)
    this.#refuseTimestamp(names[0]!, limits.timeoutMs)
    const unknown = names.map((name) => describeUnknownSignal(this.#kind, name)).find(Boolean)
    if (unknown !== undefined) return await this.#sequencer.replayMismatch(unknown)
    const around = this.#around()
    const accepted = this.#names.ofSignals(names)
    const awaited = [...accepted.keys()]
    const choice = awaited.length > 1 && { names: awaited, oldest: this.#journal.oldestSignal(awaited) }
    const operation = {
      type: 'receive',
      id: this.#names.nextId(names[0]!),
      scopes: around.scopes,
      ...limits,
      ...choice,
    } as const
    const result = await this.#sequencer.runExclusive(operation, around)
    if (result.signal !== undefined && !accepted.has(result.signal))
      return await this.#sequencer.replayMismatch(
        `'${operation.id}' has received '${result.signal}': keep that in its list`,
      )
    const value = valueOf(result)
    return Array.isArray(given) && result.isAdded !== true
      ? { name: accepted.get(result.signal ?? names[0]!), value }
      : value
  }

  async #nursery(name: string, body: Block, given: FlowNurseryOptions): Promise<OperationResult> {
    checkName(name, "a nursery's name")
    checkBody('flow.nursery', body)
    const settings = readNurseryOptions(given)
    this.#refuseTimestamp(name, settings.timeoutMs)
    const sequencer = this.#sequencer
    const around = this.#around()
    const { scopes } = around
    const id = this.#names.nextId(name)
    const opened = await sequencer.runExclusive({ type: 'nursery', id, scopes, ...settings }, around)
    if ('error' in opened || opened.isAdded === true) return opened

    const inside = { nurseries: [...around.nurseries, id], scopes: [...scopes, id] }
    const block = new NurseryBlock({ workflow: this.#kind.name, key: this.#key, id, scopes: inside.scopes }, settings, {
      sequencer,
      around: () => this.#around(),
      ended: () => this.#journal.childrenOf(id),
      storedName: (child) => this.#names.ofChild(name, child),
      hasEnded: (operation) => this.#replay.hasEnded(operation),
      undone: this.#journal.undone,
    })
    sequencer.nurseries = inside.nurseries
    // Branches can outlast a block that throws, so they need its scope until the join.
    const joined = await this.#branches.run(inside, async () => {
      const runBody = async (): Promise<unknown> => await body(handleOf(block))
      const outcome = await outcomeOf(runBody())
      this.#effects.observer?.recordBlockEnded(outcome)
      await sequencer.untilOperationsEnded()
      const hasFailed = block.close(outcome)
      return await sequencer.runExclusive({ type: 'join', id: joinId(id), scopes, nursery: id, hasFailed }, inside)
    })
    sequencer.nurseries = around.nurseries
    return { value: block.conclude(joined, this.#journal.takeChildren(id)) }
  }

  async #call(...[name, workflow, ...given]: Parameters<FlowNursery['start']>): Promise<unknown> {
    // The code may change its arguments while the nursery opens.
    const args = copyIfWhole(given)
    const result = await this.#nursery(name, (nursery) => nursery.start(name, workflow, ...args), {})
    return result.isAdded === true ? result.value : (valueOf(result) as Record<string, unknown>)[name]
  }

  async #shield(body: () => unknown): Promise<unknown> {
    checkBody('flow.shield', body)
    const around = this.#around()
    return await this.#sequencer.shield(
      () => this.#branches.run({ nurseries: around.nurseries, scopes: [] }, body),
      around,
    )
  }

  #show(value: unknown): void {
    const shown = this.#sequencer.encode(() => encodeShown(toSend(value, 'user')))
    if (shown !== undefined) this.#effects.show(shown)
  }

  /** The restart itself follows when the function has returned, so its `finally` blocks run. */
  #restart(args: readonly unknown[]): Promise<void> {
    this.#nextArguments = this.#sequencer.encode(() => {
      checkWhole(args, 'the arguments of flow.restart')
      return encodeValue(toSend(args, 'run'), 'the arguments of flow.restart')
    })
    if (this.#nextArguments === undefined) return never()
    this.#sequencer.isRestarting = true
    return Promise.resolve()
  }

  #refuseTimestamp(name: string, ms: unknown): void {
    if (!looksLikeTimestamp(ms, this.#sequencer.time)) return
    const cure = 'pass a delay, or new Date(time) to flow.sleep or as until'
    this.#sequencer.refuse(
      `waits for decades in '${name}'${showCallSite(currentSite())}, whose milliseconds look like a timestamp: ${cure}`,
    )
  }

  #around(): Surroundings {
    return this.#branches.current() ?? WHOLE_RUN
  }

  #onOtherScope(isIgnored: boolean): void {
    const place = showCallSite(currentSite())
    const text = `has an operation${place} inside failAfter, moveOnAfter, shield or another cancel scope, which has no effect on it: use the timeoutMs of flow.step, flow.receive or flow.nursery, or flow.shield`
    if (isIgnored) this.#sequencer.refuse(text)
    else this.#effects.warn(text)
  }

  #refuseEnd(outcome: Outcome): string | undefined {
    if ('error' in outcome) return this.#replay.refuseEnd(`throws (${describeError(outcome.error)})`)
    if (this.#nextArguments !== undefined && outcome.value !== undefined)
      return 'the function has returned a result after flow.restart: write return flow.restart(…), outside of any nursery'
    return this.#replay.refuseEnd('returns')
  }

  #finishOf(outcome: Outcome): Finish | InstanceRefused {
    const status = 'value' in outcome ? 'done' : isAnyCancellationError(outcome.error) ? 'cancelled' : 'failed'
    if ('error' in outcome) logForUsers(this.#kind, this.#key, outcome.error)
    try {
      const what = `the ${status === 'done' ? 'result' : 'error'} of ${this.#kind.name}`
      const receiver = this.#kind.allow === undefined ? 'caller' : 'user'
      const place = 'error' in outcome ? this.#places.find(outcome.error) : undefined
      return { type: 'finish', status, outcome: encodeValue(toSend(outcome, receiver), what), place }
    } catch (error) {
      if (error instanceof InstanceRefused) return error
      logForUsers(this.#kind, this.#key, error)
      return { type: 'finish', status: 'failed', outcome: encodeValue({ error }, 'an error') }
    }
  }
}

function handleOf(block: NurseryBlock): FlowNursery {
  return {
    start: (...args) => handled(block.start(...args)),
    next: () => handled(block.next()) as ReturnType<FlowNursery['next']>,
    cancel: () => block.cancel(),
  }
}

function outcomeOf(work: Promise<unknown>): Promise<Outcome> {
  return work.then(
    (value) => ({ value }),
    (error: unknown) => ({ error }),
  )
}

/**
 * Marks a promise as handled, because the code may await it late or never. An unhandled rejection would crash each replica
 * in turn.
 */
function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {})
  return promise
}

function copyIfWhole(args: unknown[]): unknown[] {
  try {
    checkWhole(args, 'args')
    return copyValue(toSend(args, 'run'), 'args')
  } catch {
    // The child's start refuses them, at its place in the run's history.
    return args
  }
}
