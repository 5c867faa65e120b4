import { setTimeout as delay } from 'node:timers/promises'
import type { MemberSnapshot } from '../../discovery/shell/snapshot.ts'
import { describeError } from '../../node/errors/errors.ts'
import { currentScope, currentSignal, untilCancelled } from '../../node/scopes/cancel-scope.ts'
import { failAfterLoopTime } from '../../node/scopes/fail-after-loop-time.ts'
import { refOf } from '../../nursery/events/observed.ts'
import { EVENT_FLUSH_MS } from '../../nursery/runtime/requester.ts'
import { type ChaosMesh, lifeOf, type MeshSurvey } from './chaos-mesh.ts'
import type { ChaosReport, Fault, FaultResult } from './fault.ts'

/** Default `recoverMs`. @limit Option */
export const RECOVER_MS = 30_000
/**
 * In a chaos run, a recovery counts once it has lasted a quarter of the fault's duration, or this long if that is less.
 * @limit Internal
 */
// Actors that were given up during a long fault look healthy for a moment after it.
const MAX_STABLE_MS = 2_000
/** The shortest pause between two recovery checks. It grows to a twentieth of the time waited. */
const POLL_MS = 20

interface RunOptions {
  readonly seed: number
  readonly schedule: readonly Fault[]
  readonly recoverMs: number
  /** Faults that would last beyond this time are shortened, and later ones skipped. */
  readonly forMs?: number
  /** Replaces the check that all selected actors are back. False or an error means not yet. */
  readonly recovered?: (() => unknown) | undefined
  readonly onFault?: ((fault: Fault, number: number) => unknown) | undefined
}

/** Injects the faults of a schedule one at a time, and measures each recovery. */
export class ChaosRun {
  readonly #mesh: ChaosMesh
  readonly #options: RunOptions
  readonly #results: FaultResult[] = []
  #overAt = 0

  constructor(mesh: ChaosMesh, options: RunOptions) {
    this.#mesh = mesh
    this.#options = options
  }

  /** The results so far. */
  get report(): ChaosReport {
    const { seed, schedule } = this.#options
    return { seed, schedule, results: [...this.#results] }
  }

  /** Yields the result of each fault. Leaving the loop ends the run. A cancel point. */
  async *results(): AsyncGenerator<FaultResult, void> {
    const { schedule, forMs = Infinity } = this.#options
    const start = performance.now()
    for (const [place, fault] of schedule.entries()) {
      await waitUntil(start + fault.atMs)
      const leftMs = Math.ceil(start + forMs - performance.now())
      const result: FaultResult = { ...fault, number: place + 1, outcome: 'skipped', ended: [] }
      this.#results[place] =
        leftMs > 0
          ? await this.#perform({ ...result, forMs: Math.min(fault.forMs, leftMs) })
          : { ...result, why: 'the time was over' }
      yield this.#results[place]
    }
  }

  /** Waits until the latest fault has undone itself. */
  async untilOver(): Promise<void> {
    await waitUntil(this.#overAt)
  }

  async #perform(fault: FaultResult): Promise<FaultResult> {
    const { number, kind, index = 0, forMs } = fault
    let before: MeshSurvey
    let target: MemberSnapshot | undefined
    try {
      before = await this.#mesh.survey()
      const named = before.targets[kind].filter(({ name }) => name === fault.target)
      target = named[index % named.length]
      if (target === undefined) return { ...fault, why: `no selected actor named ${fault.target} can take it` }
      this.#results[number - 1] = { ...fault, actor: refOf(target), outcome: 'interrupted' }
      await this.#mesh.inject(fault, target, before, `seed ${this.#options.seed}, fault ${number}`)
    } catch (error) {
      currentScope().throwIfCancelled()
      return { ...fault, why: describeError(error) }
    } finally {
      if (target !== undefined) this.#overAt = performance.now() + forMs + EVENT_FLUSH_MS
    }
    await this.#options.onFault?.({ ...this.#options.schedule[number - 1]!, forMs }, number)
    await this.untilOver()
    return { ...fault, actor: refOf(target), ...(await this.#awaitRecovery(fault, target, before)) }
  }

  async #awaitRecovery(
    { kind, forMs }: Fault,
    target: MemberSnapshot,
    before: MeshSurvey,
  ): Promise<Pick<FaultResult, 'outcome' | 'recoveryMs' | 'ended' | 'why'>> {
    const waited = (): number => Math.max(0, performance.now() - this.#overAt)
    let after = before
    let recoveryMs: number | undefined
    let why = 'the recovery check did not finish'
    const check = async (): Promise<string | undefined> => {
      after = await this.#mesh.survey()
      const isListed = after.members.some((member) => lifeOf(member) === lifeOf(target))
      if (isListed && kind === 'kill') return `${target.name} is still listed`
      if (isListed) await this.#mesh.reach([target])
      else if (kind !== 'kill' && target.parent === null && !after.roots.some(({ name }) => name === target.name))
        return `${target.name} is not back in the mesh`
      const found = await this.#whyNotRecovered(before, after)
      if (found !== undefined || this.#options.recovered === undefined) return found
      // The user's check may have seen more actors. One that is still booting could not take the next fault.
      const checked = after
      after = await this.#mesh.survey()
      await this.#mesh.reach(without(after.selected, checked.selected))
      return undefined
    }
    await failAfterLoopTime(this.#options.recoverMs, async () => {
      for (;;) {
        const found = await untilCancelled(currentScope(), check()).catch(describeError)
        currentScope().throwIfCancelled()
        why = found ?? why
        recoveryMs = found === undefined ? (recoveryMs ?? waited()) : undefined
        if (recoveryMs !== undefined && waited() + POLL_MS >= recoveryMs + Math.min(MAX_STABLE_MS, forMs / 4)) return
        await waitUntil(performance.now() + Math.max(POLL_MS, waited() / 20))
      }
    }).catch(() => currentScope().throwIfCancelled())
    const ended = without(before.members, after.members).map(refOf)
    return recoveryMs === undefined
      ? { outcome: 'unrecovered', why, ended }
      : { outcome: 'recovered', recoveryMs: Math.round(recoveryMs), ended }
  }

  async #whyNotRecovered(before: MeshSurvey, after: MeshSurvey): Promise<string | undefined> {
    const { recovered } = this.#options
    if (recovered === undefined && after.selected.length < before.selected.length) {
      const gone = without(before.selected, after.selected).map(({ name }) => name)
      return `only ${after.selected.length} of ${before.selected.length} actors are running; ended: ${gone.join(', ')}`
    }
    await this.#mesh.reach(without(after.selected, before.selected))
    const unsettled = await this.#mesh.whyUnsettled(after)
    return unsettled ?? ((await recovered?.()) === false ? 'recovered() returned false' : undefined)
  }
}

function without(members: readonly MemberSnapshot[], others: readonly MemberSnapshot[]): MemberSnapshot[] {
  const lives = new Set(others.map(lifeOf))
  return members.filter((member) => !lives.has(lifeOf(member)))
}

/** Faults last real time, so this ignores a fake clock. */
async function waitUntil(time: number): Promise<void> {
  await delay(Math.max(0, Math.ceil(time - performance.now())), undefined, { signal: currentSignal() })
}
