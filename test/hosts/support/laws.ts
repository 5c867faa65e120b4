import type { Member } from './member.ts'
import type { Consulted, Found, ReignSpan, Sight } from './sight.ts'
import { awakeBetween } from './stalls.ts'

/** Time limits of the invariants in milliseconds, not counting time in which the queried root was stalled. */
export interface LawBounds {
  /** How long a dead actor may stay in a registry. */
  readonly dead: number
  /** How long a frozen root may stay in a registry. */
  readonly frozen: number
  /** How long a root may still report a dead arbiter. */
  readonly deadArbiter: number
}

/** The test's own knowledge of a root. */
export type Observed = Readonly<
  Pick<Member, 'name' | 'id' | 'actors' | 'endedAt' | 'frozenAt' | 'awakeSince' | 'awake' | 'reigns' | 'stalls'>
>

/** Checks invariants while roots are killed and frozen, and records violations. */
export class Laws {
  readonly broken: string[] = []
  /** Diagnostics of the members that violated an invariant. */
  readonly conditions: string[] = []
  /** How often a snapshot lacked a healthy root. This measures false alarms and is not a violation. */
  missed = 0
  looked = 0
  /** Number of `findActor` and `getArbiter` checks. */
  consulted = 0
  readonly #bounds: LawBounds
  /** Maps each actor's peer id to its root. */
  readonly #owners = new Map<string, Observed>()
  readonly #members: Observed[] = []

  constructor(bounds: LawBounds) {
    this.#bounds = bounds
  }

  /** Adds a ready root and its actors to the checks. */
  add(member: Observed): void {
    this.#members.push(member)
    for (const id of [member.id, ...member.actors]) this.#owners.set(id, member)
  }

  checkSight(member: Observed, sight: Sight): void {
    this.looked++
    const before = this.broken.length
    for (const { id, name } of sight.actors) this.#checkAlive(member, sight.at, id, `sees ${name}`, this.#bounds.dead)
    if (sight.arbiter !== null)
      this.#checkAlive(member, sight.at, sight.arbiter.id, 'has the arbiter', this.#bounds.deadArbiter)
    if (this.broken.length > before) this.conditions.push(`${member.name}: ${conditionOf(sight)}`)
    const seen = new Set(sight.actors.map(({ id }) => id))
    for (const other of this.#members) {
      const settled = sight.at - Math.max(other.awakeSince, member.awakeSince) > 2 * this.#bounds.dead
      if (other.awake && settled && !seen.has(other.id)) this.missed++
    }
  }

  checkFound(member: Observed, at: number, name: string, found: Found): void {
    if (found.id !== undefined) this.#checkAlive(member, at, found.id, `finds ${name}`, this.#bounds.dead)
  }

  checkConsulted(member: Observed, name: string, { at, actor, arbiter }: Consulted): void {
    const { dead, deadArbiter } = this.#bounds
    this.consulted++
    if (actor !== undefined) this.#checkAlive(member, at, actor, `is given as ${name}`, dead)
    if (arbiter !== undefined) this.#checkAlive(member, at, arbiter, 'is given as the arbiter', deadArbiter)
  }

  /** Checks that no two arbiter leases overlapped. Call it at the end, when all leases are known. */
  checkReigns(): void {
    const reigns = this.#members.flatMap((member) => member.reigns.map((span) => ({ member, ...lived(member, span) })))
    for (const [i, a] of reigns.entries()) {
      for (const b of reigns.slice(i + 1)) {
        const both = Math.min(a.until, b.until) - Math.max(a.from, b.from)
        if (a.member !== b.member && both > 0)
          this.broken.push(
            `${a.member.name} in term ${a.term} and ${b.member.name} in term ${b.term} held valid leases for ${both.toFixed(1)} ms together`,
          )
      }
    }
  }

  #checkAlive(member: Observed, at: number, id: string, what: string, bound: number): void {
    const owner = this.#owners.get(id)
    if (owner === undefined) return
    const [since, how, most] =
      owner.endedAt === undefined ? [owner.frozenAt, 'frozen', this.#bounds.frozen] : [owner.endedAt, 'dead', bound]
    if (since === undefined) return
    const late = awakeBetween(Math.max(since, member.awakeSince), at, member.stalls)
    if (late > most)
      this.broken.push(
        `${member.name} ${what} (…${id.slice(-6)}) ${late.toFixed(0)} ms after it was ${how}, bound ${most}`,
      )
  }
}

function conditionOf({ condition, suspects }: Sight): string {
  const texts = suspects.map(({ id, ms }) => `…${id.slice(-6)} for ${ms.toFixed(0)} ms`)
  return `${condition}; suspects ${texts.join(', ') || 'nobody'}`
}

/** Cuts a lease short at its holder's exit. */
function lived({ endedAt = Infinity }: Observed, { term, from, until }: ReignSpan): ReignSpan {
  return { term, from, until: Math.min(until, endedAt) }
}
