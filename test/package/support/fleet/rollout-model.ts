// What the commands so far allow one deployment to run. It reads no record or plan of a host.
import type { Start } from './traced-project.ts'

/** An edition, or no deployment. */
export type State = number | 'undeployed'

/** Whether a command has taken effect. One that is stopped or cut off at its very end may have. */
export type Effect = 'yes' | 'no' | 'maybe'

/** Processes that must not start from some time on. */
interface Ban {
  readonly law: string
  readonly from: number
  readonly covers: (start: Start) => boolean
}

export class RolloutModel {
  /** The hosts must settle on one of these. */
  possible = new Set<State>(['undeployed'])
  /** The editions that have passed since the last undeploy, the latest last. */
  passed: number[] = []
  /** The editions that cannot have passed, and the hosts that their command has sent them to. */
  readonly #rejected = new Map<number, readonly string[]>()
  readonly #rollbacks: { readonly edition: number; readonly at: number }[] = []
  readonly #bans: Ban[] = []
  #latestEdition = 0

  nextEdition(): number {
    return ++this.#latestEdition
  }

  deployed(edition: number, effect: Effect, sentTo: readonly string[]): void {
    this.#change(edition, effect)
    if (effect === 'yes') this.passed.push(edition)
    if (effect === 'no') this.#rejected.set(edition, sentTo)
  }

  /** An edition that gets another trial may pass it, and spread. */
  triedAgain(edition: number): void {
    this.#rejected.delete(edition)
  }

  /** @param at when the command began */
  rolledBack(edition: number, effect: Effect, at: number): void {
    this.#change(edition, effect)
    this.#rollbacks.push({ edition, at })
  }

  /** @param confirmedBy the hosts that have answered the command */
  undeployed(effect: Effect, confirmedBy: readonly string[]): void {
    this.#change('undeployed', effect)
    if (effect === 'yes') this.passed = []
    this.#banEarlierEditions('an undeployed release has returned', ({ host }) => confirmedBy.includes(host))
  }

  /** All hosts were seen to agree, so none has a reason to start anything else. */
  settled(state: State): void {
    this.#change(state, 'yes')
    this.#banEarlierEditions('a replaced or undeployed release has returned', ({ edition }) => edition !== state)
  }

  isRejected(edition: number): boolean {
    return this.#rejected.has(edition)
  }

  /** Describes each process that should never have started. */
  violations(starts: readonly Start[]): string[] {
    return starts.flatMap((start) => this.#lawsBrokenBy(start).map((law) => `${law}: ${JSON.stringify(start)}`))
  }

  #lawsBrokenBy(start: Start): string[] {
    const laws = this.#bans.filter((ban) => this.#forbids(ban, start)).map(({ law }) => law)
    if (this.#rejected.get(start.edition)?.includes(start.host) === false) laws.push('a bad release has spread')
    if (start.variable !== start.edition) laws.push('a release has the variables of another')
    return laws
  }

  #forbids({ from, covers }: Ban, start: Start): boolean {
    const isAskedFor = this.#rollbacks.some(
      ({ edition, at }) => edition === start.edition && from <= at && at < start.at,
    )
    return start.at > from && covers(start) && !isAskedFor
  }

  #banEarlierEditions(law: string, covers: Ban['covers']): void {
    const latest = this.#latestEdition
    this.#bans.push({ law, from: Date.now(), covers: (start) => start.edition <= latest && covers(start) })
  }

  #change(state: State, effect: Effect): void {
    if (effect === 'yes') this.possible.clear()
    if (effect !== 'no') this.possible.add(state)
  }
}
