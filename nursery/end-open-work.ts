// The last step of a nursery: ending the calls, streams and contexts that its code has left open.
import { setImmediate as nextTurn } from 'node:timers/promises'
import { endWork } from '../node/actor/contain-failure.ts'
import { warnOfSlowness } from '../node/actor/log.ts'
import { logLostError } from '../node/actor/lost-errors.ts'
import { warnOften } from '../node/actor/warn-rarely.ts'
import type { CancelScope } from '../node/scopes/cancel-scope.ts'
import { isAnyCancellationError } from '../node/scopes/cancellation-errors.ts'
import { OpenCall, OpenResource, type OpenWork, type WorkList } from '../node/scopes/open-work.ts'
import { StreamUsage } from '../rpc/streams/stream-usage.ts'
import { ReturnedWork } from './returned-work.ts'
import { listWork } from './runtime/unfinished-work.ts'

/** A warning names the calls for which a nursery has waited this long after its body and children. @limit Internal */
const SLOW_CALLS_MS = 3_000

export interface EndingNursery {
  /** As in `the nursery 'main' of director`. */
  readonly name: string
  readonly scope: CancelScope
  readonly work: WorkList
}

/** A nursery as the work of the enclosing one. That waits for it only after a cancel, because it may never end. */
export class InnerNursery extends OpenResource {
  readonly #nursery: EndingNursery
  readonly #ended: Promise<unknown>

  constructor(nursery: EndingNursery, ended: Promise<unknown>) {
    super()
    this.#nursery = nursery
    this.#ended = ended
  }

  get what(): string {
    const { name, work } = this.#nursery
    const open = work.all()
    return open.length === 0 ? name : `${name} (with ${describeAll(open)})`
  }

  get scope(): CancelScope {
    return this.#nursery.scope
  }

  get isInUse(): boolean {
    return !this.scope.cancelled
  }

  async close(): Promise<void> {
    await this.#ended
  }
}

/**
 * Waits for the open calls, and closes the streams and contexts. Those that the body has returned, or that are still in
 * use, move to the enclosing nursery. So does all work that begins from now on.
 */
export async function endOpenWork(nursery: EndingNursery, returned: unknown): Promise<void> {
  const { work, scope } = nursery
  const kept = new ReturnedWork(returned, work.all())
  const unreturned = (): OpenWork[] => work.all().filter((one) => scope.cancelled || !kept.includes(one))
  const left = (): OpenWork[] => unreturned().filter((one) => scope.cancelled || !kept.mayInclude(one))
  const calls = left().filter((one) => one instanceof OpenCall)
  const callsEnded = waitForCalls(nursery, calls)
  await closeUnused(nursery, left)
  await callsEnded
  // A call may have been reading a stream, or opening a context.
  await closeUnused(nursery, left)
  const moved = unreturned()
  warnOfMoved(nursery, moved)
  work.passOn()
  void closeAfterDownload(nursery, kept, moved)
}

/** Closes the streams that the body has read, and that nobody has touched again by the end of the download that it returns. */
async function closeAfterDownload(
  nursery: EndingNursery,
  kept: ReturnedWork,
  moved: readonly OpenWork[],
): Promise<void> {
  const peeked = moved
    .filter((one) => one instanceof StreamUsage)
    .filter((one) => one.reads > 0 && kept.mayInclude(one))
  if (peeked.length === 0) return
  const readsBefore = peeked.map(({ reads }) => reads)
  await kept.untilWrappersEnd()
  const untouched = peeked.filter(({ reads }, index) => reads === readsBefore[index])
  await closeIdle(nursery, untouched)
}

async function waitForCalls({ name, scope }: EndingNursery, calls: readonly OpenCall[]): Promise<void> {
  if (calls.length === 0) return
  const open = new Set(calls)
  const ended = Promise.withResolvers<void>()
  for (const call of calls)
    call.onEnd = (error) => {
      if (error !== undefined && !isAnyCancellationError(error))
        logLostError(`${call.what} has failed after the body of ${name} had ended`, error, scope)
      open.delete(call)
      if (open.size === 0) ended.resolve()
    }
  const warn = (): void => {
    const cure = 'Await each call, cancel those that you do not need, or make them outside the nursery'
    warnOfSlowness('nursery', `the body of ${name} has ended, but it is still ${describeAll([...open])}. ${cure}`)
  }
  const timer = setTimeout(warn, SLOW_CALLS_MS).unref()
  await ended.promise
  clearTimeout(timer)
}

/** Goes in rounds, because closing a consumer frees its source. */
async function closeUnused(nursery: EndingNursery, left: () => OpenWork[]): Promise<void> {
  const resources = (): OpenResource[] => left().filter((one) => one instanceof OpenResource)
  while (resources().length > 0) {
    // A reader that has just got an item asks for the next one within this turn.
    await nextTurn()
    if ((await closeIdle(nursery, resources())) === 0) return
  }
}

/** @returns how many were not in use */
async function closeIdle({ name, scope }: EndingNursery, resources: readonly OpenResource[]): Promise<number> {
  const idle = resources.filter(({ isInUse }) => !isInUse)
  await Promise.all(idle.map(async (resource) => await endWork(resource, name, scope)))
  return idle.length
}

function warnOfMoved({ name, scope }: EndingNursery, moved: readonly OpenWork[]): void {
  if (moved.length === 0) return
  const cure = "Await the code that uses it, run that with nursery.start, or return it itself from the nursery's body"
  const what = describeAll(moved)
  const message = `${name} has ended, but ${what} is still in use, and goes on in the enclosing block. ${cure}`
  warnOften(scope.top, 'nursery', message)
}

function describeAll(work: readonly OpenWork[]): string {
  const alike = Map.groupBy(work, ({ what }) => what)
  return listWork(Array.from(alike, ([what, { length }]) => (length === 1 ? what : `${what} (${length} times)`)))
}
