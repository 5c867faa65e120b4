export interface RetryRequest {
  /** Random. A repeat of the request changes nothing. */
  readonly id: string
  readonly from?: string | undefined
  readonly isFromStart?: boolean
}

/** True if the run goes on, false if nothing of it has failed, or else why it cannot. */
export type RetryAnswer = boolean | string

/** Returns null, or for an operator why nothing was done. */
export function refusalIn(answer: RetryAnswer): string | null {
  if (answer === false) return 'nothing has failed: to run an ended one again, use --from or --from-start'
  return answer === true ? null : answer
}

export interface ChildRetry {
  /** How often the parent has undone the child's start. A child that has begun under another number is replaced. */
  readonly undone: number
  /** Whether `from` has named it. It is then replaced if it cannot go on. */
  readonly isNamed: boolean
}
