import type { RunRetryOptions } from '../../kind/retry-options.ts'

export interface RetryRequest extends RunRetryOptions {
  /** Random. A repeat of the request changes nothing. */
  readonly id: string
  readonly isFromStart?: boolean
}

/** True if the run goes on, false if nothing of it has failed, or else why it cannot. */
export type RetryAnswer = boolean | string

/** Returns null, or for an operator why nothing was done. */
export function refusalIn(answer: RetryAnswer): string | null {
  if (answer === false) return 'nothing has failed: to run an ended one again, use --from or --from-start'
  return answer === true ? null : answer
}

export interface ChildRetry extends RunRetryOptions {
  /** How often the parent has undone the child's start. A child that has begun under another number is replaced. */
  readonly undone: number
}
