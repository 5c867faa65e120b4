// Runs a workflow's function once: it replays the journal, and passes what is new to a driver.
import { types } from 'node:util'
import { describeError, InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { isAnyCancellationError } from '../../node/scopes/cancellation-errors.ts'
import { wallTime } from '../../node/scopes/clock.ts'
import { checkBody } from '../../node/scopes/timeouts.ts'
import type { Kind } from '../kind/kind.ts'
import { count } from '../kind/option-types.ts'
import { MAX_DELAY_MS } from '../kind/protocol.ts'
import { checkName, joinId, operationId } from '../kind/run-names.ts'
import { longDelay } from '../kind/workflow-definition.ts'
import type { Flow, FlowNursery, FlowNurseryOptions } from '../kind/workflow-types.ts'
import { Turn } from '../transaction/turn.ts'
import { logForUsers } from './for-users.ts'
import { encodeValue, type Journal, type OperationEntry } from './journal.ts'
import { NurseryBlock } from './nursery-block.ts'
import type { Finish, Operation, StartOperation } from './operation-types.ts'
import { Replay } from './replay.ts'
import { type Outcome, type Run, RUN_SCOPE } from './run.ts'
import { readStep, type StepCode } from './step.ts'

/**
 * Does what the journal lacks. If the run cannot go on here, as after an outage of the store, the promises never settle. So
 * that triggers no `catch` or `finally` in the workflow.
 */
export interface Effects {
  /** @param blocks the nurseries that the code is in. Any other is cancelled and awaited first. */
  perform(operation: Operation, blocks: readonly string[], step?: StepCode): Promise<Ending>
  finish(finish: Finish): Promise<never>
  misfit(problem: string): Promise<never>
}

/** How an operation has ended. */
export type Ending = Partial<OperationEntry> & { readonly isAdded?: true }

/** The operation that the code awaits. */
interface Current {
  readonly name: string
  ended?: Promise<unknown>
  /** Set if another operation has overlapped it. */
  refusal?: Error
}

const NURSERY_OPTIONS: OptionTypes<FlowNurseryOptions> = {
  atOnce: count('a whole number from 1'),
  timeoutMs: longDelay,
  first: option.boolean,
}

export class Execution {
  readonly #kind: Kind
  readonly #key: string
  readonly #user: string | undefined
  readonly #journal: Journal
  readonly #replay: Replay
  readonly #effects: Effects
  /** By name. */
  readonly #counts = new Map<string, number>()
  /** The open nurseries, and the scopes since the innermost shield. */
  #blocks: readonly string[] = []
  #scopes: readonly string[] = [RUN_SCOPE]
  #current: Current | undefined
  /** Settles after the last `nursery.start`. Those may overlap, because their order is that of the calls. */
  #starts: Promise<unknown> = Promise.resolve()
  #hasEnded = false

  constructor(kind: Kind, key: string, run: Run, journal: Journal, effects: Effects) {
    this.#kind = kind
    this.#key = key
    this.#user = run.user
    this.#journal = journal
    this.#replay = new Replay(kind.workflow!, journal, run.wait)
    this.#effects = effects
  }

  /** It never settles. The effects learn how it ends. */
  async run(): Promise<never> {
    let outcome = await outcomeOf(() => this.#kind.workflow!.fn(this.#flow(), ...this.#journal.args))
    const unawaited = this.#current
    this.#hasEnded = true
    await Promise.allSettled([unawaited?.ended, this.#starts])
    if (unawaited !== undefined && 'value' in outcome)
      outcome = { error: new InvalidArgument(`${this.#kind.name} returned during '${unawaited.name}': await that`) }
    const problem = this.#replay.refuseEnd('error' in outcome ? `throws (${describeError(outcome.error)})` : 'returns')
    return await (problem === undefined ? this.#effects.finish(this.#finishOf(outcome)) : this.#effects.misfit(problem))
  }

  /** Its methods need no `this`, so a function may take them apart. */
  #flow(): Flow {
    const flow = {
      key: this.#key,
      user: this.#user,
      step: (name: string, fn: unknown, retry: unknown) => handled(this.#step(name, fn, retry)),
      sleep: (name: string, when: unknown) => handled(this.#sleep(name, when)),
      receive: (name: string, options: object = {}) => handled(this.#receive(name, options)),
      nursery: (name: string, body: () => unknown, options = {}) => handled(this.#nursery(name, body, options)),
      shield: (body: () => unknown) => handled(this.#shield(body)),
    }
    return flow as Flow
  }

  async #step(name: string, fn: unknown, retry: unknown): Promise<unknown> {
    checkName(name, "a step's name")
    const step = readStep(name, fn, retry)
    return valueOf(await this.#operate(name, (id) => ({ type: 'step', id, scopes: this.#scopes }), step))
  }

  async #sleep(name: string, given: unknown): Promise<void> {
    checkName(name, "a sleep's name")
    const when = readWhen(given)
    valueOf(await this.#operate(name, (id) => ({ type: 'sleep', id, scopes: this.#scopes, when })))
  }

  async #receive(name: string, options: { timeoutMs?: number }): Promise<unknown> {
    checkName(name, "a signal's name")
    const { timeoutMs = Infinity } = readOptions('flow.receive', options, { timeoutMs: longDelay })
    return valueOf(await this.#operate(name, (id) => ({ type: 'receive', id, scopes: this.#scopes, timeoutMs })))
  }

  async #nursery(name: string, body: (nursery: FlowNursery) => unknown, given: FlowNurseryOptions): Promise<unknown> {
    checkName(name, "a nursery's name")
    checkBody('flow.nursery', body)
    const {
      atOnce = Infinity,
      timeoutMs = Infinity,
      first = false,
    } = readOptions('flow.nursery', given, NURSERY_OPTIONS)
    const [blocks, scopes] = [this.#blocks, this.#scopes]
    const opened = await this.#operate(name, (id) => ({
      type: 'nursery',
      id,
      scopes,
      atOnce,
      timeoutMs,
      isRace: first,
    }))
    const value = valueOf(opened)
    if (opened.isAdded === true) return value

    const id = opened.id!
    const place = { workflow: this.#kind.name, key: this.#key, id, scopes: [...scopes, id] }
    const block = new NurseryBlock(place, (start) => this.#start(start))
    this.#blocks = [...blocks, id]
    this.#scopes = place.scopes
    const outcome = await outcomeOf(() => body({ start: (...args) => handled(block.start(...args)) }))
    // The join must not be refused for an operation that the block has left running.
    await Promise.allSettled([this.#current?.ended, this.#starts])
    const hasFailed = block.close(outcome)
    const joined = await this.#inTurn(name, () =>
      this.#match({ type: 'join', id: joinId(id), scopes, nursery: id, hasFailed }),
    )
    this.#blocks = blocks
    this.#scopes = scopes
    return block.conclude(joined, this.#journal.takeChildren(id), { timeoutMs, first })
  }

  async #shield(body: () => unknown): Promise<unknown> {
    checkBody('flow.shield', body)
    const scopes = this.#scopes
    this.#scopes = []
    try {
      return await body()
    } finally {
      this.#scopes = scopes
    }
  }

  async #start(operation: StartOperation): Promise<Ending> {
    if (this.#hasEnded) return await never()
    if (this.#current !== undefined) throw overlap(operation.id, this.#current.name)
    const starting = this.#starts.then(async () => await this.#match(operation))
    this.#starts = starting
    return await starting
  }

  async #operate(name: string, describe: (id: string) => Operation, step?: StepCode): Promise<Ending> {
    return await this.#inTurn(name, async () => {
      const number = (this.#counts.get(name) ?? 0) + 1
      this.#counts.set(name, number)
      return await this.#match(describe(operationId(name, number)), step)
    })
  }

  /** Keeps operations apart. Of two that the code begins together, as in `Promise.all`, neither runs. */
  async #inTurn(name: string, work: () => Promise<Ending>): Promise<Ending> {
    if (this.#hasEnded) return await never()
    if (this.#current !== undefined) {
      this.#current.refusal = overlap(name, this.#current.name)
      throw this.#current.refusal
    }
    const current: Current = { name }
    const ended = this.#starts
      .then(async () => await (current.refusal === undefined ? work() : Promise.reject(current.refusal)))
      .finally(() => {
        this.#current = undefined
      })
    current.ended = ended
    this.#current = current
    return await ended
  }

  async #match(operation: Operation, step?: StepCode): Promise<Ending> {
    const match = this.#replay.match(operation.type, operation.id)
    if (match.type === 'recorded') return match.entry
    if (match.type === 'added') return { value: match.value, isAdded: true }
    if (match.type === 'misfit') return await this.#effects.misfit(match.problem)
    return await this.#effects.perform(operation, this.#blocks, step)
  }

  #finishOf(outcome: Outcome): Finish {
    const status = 'value' in outcome ? 'done' : isAnyCancellationError(outcome.error) ? 'cancelled' : 'failed'
    if ('error' in outcome) logForUsers(this.#kind, this.#key, outcome.error)
    try {
      const what = `the ${status === 'done' ? 'result' : 'error'} of ${this.#kind.name}`
      return { type: 'finish', status, outcome: encodeValue(outcome, what) }
    } catch (error) {
      logForUsers(this.#kind, this.#key, error)
      return { type: 'finish', status: 'failed', outcome: encodeValue({ error }, 'an error') }
    }
  }
}

export function never(): Promise<never> {
  return new Promise(() => {})
}

async function outcomeOf(work: () => unknown): Promise<Outcome> {
  try {
    return { value: await work() }
  } catch (error) {
    return { error }
  }
}

function valueOf(ending: Ending): unknown {
  if ('error' in ending) throw ending.error
  return ending.value
}

/** A forgotten `await` fails its run. As an unhandled rejection, it would end each replica in turn. */
function handled<T>(promise: Promise<T>): Promise<T> {
  promise.catch(() => {})
  return promise
}

function overlap(name: string, other: string): Error {
  if (Turn.current() !== undefined)
    return new InvalidArgument(
      `'${name}' is inside the step '${other}', where flow cannot be used: move it out of that step, or use plain code there`,
    )
  return new InvalidArgument(
    `'${name}' overlaps '${other}', but a run does one operation at a time: await each, and do concurrent work in the children of flow.nursery, or inside one step`,
  )
}

/** @throws InvalidArgument */
function readWhen(when: unknown): number | Date {
  const ms = types.isDate(when) ? when.getTime() - wallTime() : when
  if (typeof ms === 'number' && ms <= MAX_DELAY_MS) return when as number | Date
  throw new InvalidArgument(
    `flow.sleep takes a name, and a Date or milliseconds up to 100 years, got ${showGiven(when)}`,
  )
}
