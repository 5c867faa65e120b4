// Matches the operations that the code asks for with those that a run has done.
import { isDeepStrictEqual } from 'node:util'
import { copyValue } from '../../../rpc/codec/codec.ts'
import { nameOf, quoteName } from '../../kind/run-names.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import { isRemoved } from '../format/changes.ts'
import type { OperationResult, Journal, OperationEntry, RetryEntry, WaveOrder } from '../format/journal.ts'
import { Replacements } from './replacements.ts'
import { type GroupMark, nurseryOf, type Run, waitsOf } from '../format/run.ts'

type Type = OperationEntry['type']

/** A group of steps, as far as the run has stored it. */
interface StoredGroup {
  /** The ids of the stored steps that the code has not asked for yet. */
  readonly missing: Set<string>
  /** The number of all the group's steps, finished or not. `removed` counts the steps in `changes.removed`. */
  size: number
  removed: number
  spanMs: number
  readonly marks: GroupMark[]
}

/** A run does new work only once the code has asked for all stored operations: the journal's, and the waits that have begun. */
export class Replay {
  /** The ids of the nurseries that were open when the replay began. */
  readonly openNurseries: readonly string[]
  readonly replacements: Replacements | undefined
  readonly retries: RetryPoints
  readonly #run: Run
  readonly #journal: Journal
  readonly #definition: Definition
  readonly #begun: ReadonlySet<string>
  /** The ids of the stored operations that the code has not asked for yet. */
  readonly #unused = new Set<string>()
  /** Unused steps of groups that the code has taken apart. They may come after new steps. */
  readonly #postponed = new Set<string>()
  /** The stored groups, by the id of each of their steps. */
  readonly #groups = new Map<string, StoredGroup>()
  /** The stored groups to which the open group's steps belong. */
  readonly #gathering = new Set<StoredGroup>()

  constructor(definition: Definition, journal: Journal, run: Run) {
    const waits = waitsOf(run)
    this.#journal = journal
    this.#definition = definition
    this.#begun = new Set(waits.map(({ id }) => id))
    this.#run = run
    this.openNurseries = run.nurseries.map(({ id }) => id)
    this.retries = new RetryPoints(definition, journal)
    const mayReplace = definition.added.size > 0 && definition.removed.size > 0
    this.replacements = mayReplace ? new Replacements(definition, journal, run) : undefined
    for (const { id, group } of [...journal.operations.values(), ...waits]) this.#addStored(id, group)
  }

  /** Whether the code has used the whole journal. */
  get isOver(): boolean {
    return this.#unused.size === 0
  }

  /** The order of the next stored operation that the code has yet to reach, or that of new work if there is none. */
  get nextOrder(): WaveOrder | undefined {
    const [next] = this.#unused
    return next === undefined ? 'ends' : (this.#journal.operations.get(next) ?? this.#journal).order
  }

  /** Whether the code must reach further stored operations before a new step may run. */
  get forbidsNewSteps(): boolean {
    return this.#unused.size > this.#postponed.size
  }

  /** The longest time that the code originally took to call all steps of a group that is now being gathered. */
  get gatheringMs(): number {
    return this.#gathering.values().reduce((most, { spanMs }) => Math.max(most, spanMs), 0)
  }

  /** What the steps of the groups that are now being gathered have stored about their groups. */
  get gatheredMarks(): GroupMark[] {
    return [...this.#gathering].flatMap(({ marks }) => marks)
  }

  hasEnded(id: string): boolean {
    return this.#journal.operations.has(id)
  }

  isReopened(nursery: string): boolean {
    return nurseryOf(this.#run, nursery)?.isReopened === true
  }

  /** Records that the code asks for an operation, and returns its entry if it has ended. */
  take(id: string): OperationEntry | undefined {
    this.#unused.delete(id)
    const group = this.#groups.get(id)
    if (group !== undefined && !this.#postponed.delete(id)) this.#gathering.add(group)
    group?.missing.delete(id)
    return this.#journal.take(id)
  }

  /** Whether the open group has every step that was stored together with its steps. @param size that of the open group */
  isGathered(size: number): boolean {
    for (const group of this.#gathering) if (!isComplete(group, size)) return false
    return true
  }

  /** Ends the gathering. Missing steps are postponed, unless other steps have taken their place, as after a renaming. */
  closeGroup(asked: number): void {
    if (this.#gathering.size === 0) return
    for (const { missing, size, removed } of this.#gathering)
      if (asked < size - removed) for (const id of missing) this.#postponed.add(id)
    this.#gathering.clear()
  }

  /** The result that `changes.added` declares for a new operation, for runs that have passed its place in the code. */
  added(type: Type, id: string): OperationResult | undefined {
    const { added } = this.#definition
    return this.#mayBeNew(type, id) && added.has(nameOf(id))
      ? { value: ownCopyOf(added.get(nameOf(id))), isAdded: true }
      : undefined
  }

  /** Says why an operation must not begin yet. */
  describeMismatch(type: Type, id: string): string {
    const [unused = ''] = this.#unused
    const renaming = `If it was renamed, declare changes: { renamed: { ${quoteName(unused)}: ${quoteName(id)} } }. `
    const mayBeRenamed = this.#typeOf(unused) === type && nameOf(unused) !== nameOf(id)
    const adding = `${mayBeRenamed ? renaming : ''}If '${nameOf(id)}' is new, declare changes: { added: { ${quoteName(id)}: valueForOldRuns } }. `
    return this.#describe(`asks for '${id}'`, this.#mayBeNew(type, id) ? adding : '')
  }

  /** Why the function must not end now, if it must not. @param how such as `returns` */
  refuseEnd(how: string): string | undefined {
    return this.isOver ? undefined : this.#describe(how, '')
  }

  #addStored(id: string, mark: GroupMark | undefined): void {
    const wasRemoved = isRemoved(this.#definition, id)
    if (!wasRemoved) this.#unused.add(id)
    if (mark === undefined) return
    const [firstId, size, spanMs] = mark
    const group = this.#groups.getOrInsertComputed(firstId, () => ({
      missing: new Set(),
      size,
      removed: 0,
      spanMs,
      marks: [],
    }))
    group.size = Math.max(group.size, size)
    group.spanMs = Math.max(group.spanMs, spanMs)
    group.marks.push(mark)
    if (wasRemoved) group.removed += 1
    else group.missing.add(id)
    this.#groups.set(id, group)
  }

  #typeOf(id: string): Type | undefined {
    return (this.#journal.operations.get(id) ?? waitsOf(this.#run).find((wait) => wait.id === id))?.type
  }

  #mayBeNew(type: Type, id: string): boolean {
    return !this.#begun.has(id) && type !== 'join' && type !== 'next' && type !== 'cancel'
  }

  #describe(what: string, adding: string): string {
    const [unused = ''] = this.#unused
    const removing = `If '${nameOf(unused)}' has left the code, declare changes: { removed: [${quoteName(unused)}] }`
    return `the code ${what}, but has not reached '${unused}' of this run. ${adding}${removing}`
  }
}

interface RetryPoint {
  readonly entry: RetryEntry
  /** The ids of the operations that the code has yet to pass. */
  readonly ahead: Set<string>
  readonly reached: PromiseWithResolvers<void>
}

/** A retry takes effect at the same point of every replay: when the code has passed all operations that were stored before it. */
class RetryPoints {
  readonly #points: readonly RetryPoint[]

  constructor(definition: Definition, { operations, retries }: Journal) {
    this.#points = retries.map(({ entry, operationsBefore }) => {
      const ids = [...operations.keys().take(operationsBefore), ...(entry.lastStart ? [entry.lastStart] : [])]
      return { entry, ahead: new Set(ids.filter((id) => !isRemoved(definition, id))), reached: Promise.withResolvers() }
    })
  }

  /** The least value of `flow.now()` at this point. */
  get time(): number {
    return this.#points.findLast(({ entry, ahead }) => entry.setsTime === true && ahead.size === 0)?.entry.at ?? 0
  }

  /** The time of the last retry, if `flow.now()` does not move there. Otherwise 0. */
  get withheldTime(): number {
    const last = this.#points.at(-1)?.entry
    return last?.setsTime === false ? last.at! : 0
  }

  markPassed(id: string): void {
    for (const { ahead, reached } of this.#points) if (ahead.delete(id) && ahead.size === 0) reached.resolve()
  }

  /** Returns a promise if a failed step must wait for the point of its retry. */
  untilReached(step: string): Promise<void> | undefined {
    const point = this.#points.findLast(({ entry }) => entry.steps?.includes(step))
    return point !== undefined && point.ahead.size > 0 ? point.reached.promise : undefined
  }
}

/**
 * Copies a declared value, so that no run can mutate it for the next. A value that a copy would alter, such as an instance,
 * stays shared.
 */
export function ownCopyOf(value: unknown): unknown {
  try {
    const copy = copyValue(value, 'value')
    return isDeepStrictEqual(copy, value) ? copy : value
  } catch {
    // The value has a part that cannot be copied, such as a function.
    return value
  }
}

function isComplete({ missing, size, removed }: StoredGroup, asked: number): boolean {
  return missing.size === 0 && asked >= size - removed
}
