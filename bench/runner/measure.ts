import type { Command } from '../driver.ts'
import type { PairName } from './pair.ts'

/** A bound on a row's median `ratio`, greenroom's median `value`, or the `worst` round. */
export interface Target {
  readonly of: 'ratio' | 'value' | 'worst'
  readonly atLeast?: number
  readonly atMost?: number
}

/** One line of the table. */
export interface RowPlan {
  readonly id: string
  readonly name: string
  readonly unit: string
  /** The key in the reading. */
  readonly metric: string
  /** The pair in greenroom's column; default `greenroom`. */
  readonly ours?: PairName
  /** The floor that the ratio divides by; default `libp2p`, none for numbers that are ratios themselves. */
  readonly base?: PairName | 'none'
  readonly targets?: readonly Target[]
}

/** One benchmark, and the rows that it produces. */
export interface Measure {
  readonly id: string
  readonly pairs: readonly PairName[]
  /** Returns a reason to skip the benchmark on this machine, if any. */
  whyNot?(): string | undefined
  /** Set if one reading takes minutes. It is then taken once, without a warm-up. */
  readonly once?: { readonly timeoutMs: number }
  /** Set if each reading has its own warm-up, so that it needs no round for that. */
  readonly warmsItself?: boolean
  command(windowMs: number): Command
  readonly rows: readonly RowPlan[]
}
