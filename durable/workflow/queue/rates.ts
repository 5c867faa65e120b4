// Enforces `perSecond` and `perMinute`. A token comes with a slot, and lets a run begin its first step or child, or repeat
// a step. It counts from its grant until a period after that has begun. So the rate holds however late that is.
import { isClockFaked, wallTime } from '../../../node/scopes/clock.ts'
import type { WorkflowTotals } from '../../kind/workflow-types.ts'
import type { SpentToken } from '../format/queue-state.ts'

/** Lengthens each period, because a step's request reaches its server after a delay that varies. */
const MARGIN = 1.01

/** Milliseconds since about 1970, on a clock that cannot be set. */
export function steadyTime(): number {
  return isClockFaked() ? wallTime() : performance.timeOrigin + performance.now()
}

/** Counts the tokens of the last second or minute, for each tenant and in total. */
class Period {
  readonly #ms: number
  readonly #tenantLimit: number
  readonly #totalLimit: number
  /** By tenant. */
  readonly #counts = new Map<string, number>()
  #count = 0
  /** The oldest first. */
  readonly #spent: SpentToken[] = []

  constructor(ms: number, tenantLimit = Infinity, totalLimit = Infinity) {
    this.#ms = ms
    this.#tenantLimit = tenantLimit
    this.#totalLimit = totalLimit
  }

  get ms(): number {
    return isClockFaked() ? this.#ms : MARGIN * this.#ms
  }

  get isLimited(): boolean {
    return Math.min(this.#tenantLimit, this.#totalLimit) < Infinity
  }

  get nextExpiry(): number {
    return (this.#spent[0]?.[1] ?? Infinity) + this.ms
  }

  countOf(tenant: string): number {
    return this.#counts.get(tenant) ?? 0
  }

  hasToken(tenant: string | undefined): boolean {
    return this.#count < this.#totalLimit && (tenant === undefined || this.countOf(tenant) < this.#tenantLimit)
  }

  change(tenant: string, by: 1 | -1): void {
    const count = this.countOf(tenant) + by
    this.#count += by
    if (count === 0) this.#counts.delete(tenant)
    else this.#counts.set(tenant, count)
  }

  spend(token: SpentToken): void {
    this.#spent.splice(this.#spent.findLastIndex(([, at]) => at <= token[1]) + 1, 0, token)
  }

  expire(now: number): string[] {
    const kept = this.#spent.findIndex(([, at]) => at + this.ms > now)
    const tenants = this.#spent.splice(0, kept === -1 ? Infinity : kept).map(([tenant]) => tenant)
    for (const tenant of tenants) this.change(tenant, -1)
    return tenants
  }
}

/** All times are by {@link steadyTime}. */
export class Rates {
  readonly #periods: readonly Period[]

  constructor(tenantLimit: WorkflowTotals = {}, totalLimit: WorkflowTotals = {}) {
    this.#periods = [
      new Period(1_000, tenantLimit.perSecond, totalLimit.perSecond),
      new Period(60_000, tenantLimit.perMinute, totalLimit.perMinute),
    ].filter(({ isLimited }) => isLimited)
  }

  get isLimited(): boolean {
    return this.#periods.length > 0
  }

  /** For how long a spent token counts. */
  get periodMs(): number {
    return this.#periods.at(-1)?.ms ?? 0
  }

  /** When a token next stops counting, or `Infinity`. */
  get nextExpiry(): number {
    return Math.min(...this.#periods.map(({ nextExpiry }) => nextExpiry))
  }

  /** Whether both the total rates and a tenant's rates allow another token. Without a tenant, checks only the total. */
  hasToken(tenant?: string): boolean {
    return this.#periods.every((period) => period.hasToken(tenant))
  }

  /** Whether any token still counts against a tenant's rates. */
  isCounting(tenant: string): boolean {
    return this.#periods.some((period) => period.countOf(tenant) > 0)
  }

  /** Counts a token until it is refunded, or has been spent and has expired. */
  grant(tenant: string): void {
    for (const period of this.#periods) period.change(tenant, 1)
  }

  refund(tenant: string): void {
    for (const period of this.#periods) period.change(tenant, -1)
  }

  spend(token: SpentToken): void {
    for (const period of this.#periods) period.spend(token)
  }

  /** Counts a token that was spent under an earlier dispatcher. */
  adopt([tenant, at]: SpentToken): void {
    this.grant(tenant)
    this.spend([tenant, Math.min(at, steadyTime())])
  }

  /** Drops the tokens that count no longer, and returns their tenants. */
  expire(now: number): string[] {
    return this.#periods.flatMap((period) => period.expire(now))
  }
}
