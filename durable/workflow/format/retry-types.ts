import type { RunRetryOptions } from '../../kind/retry-options.ts'

export interface RetryFlags extends RunRetryOptions {
  /** Gives the answer, and changes nothing. */
  readonly dryRun?: boolean | undefined
}

export interface RetryRequest extends RetryFlags {
  /** Random. A repeat of the request changes nothing. */
  readonly id: string
  readonly isFromStart?: boolean
}

/**
 * True if the run goes on, false if nothing of it has failed, or else why it cannot. With a warning it goes on too, and the
 * text is the rest of a sentence that begins with the run.
 */
export type RetryAnswer = boolean | string | { readonly warning: string }

/** Tells an operator why a retry has done nothing. Returns null if the run goes on. */
export function refusalIn(answer: RetryAnswer): string | null {
  if (answer === false) return 'nothing has failed: to run an ended one again, use --from or --from-start'
  return typeof answer === 'string' ? answer : null
}

/** A refusal for a reader who has no flags to give. Each states its cause first, so it ends before the clause of its first flag. */
export function withoutFlags(refusal: string): string {
  const flagAt = refusal.search(/ --(from|ignore-clean-up|restart-children)\b/)
  if (flagAt < 0) return refusal
  return /^(.*)[.:] /s.exec(refusal.slice(0, flagAt + 1))?.[1] ?? refusal
}

export interface ChildRetry extends RunRetryOptions {
  /** How often the parent has undone the child's start. A child that has begun under another number is replaced. */
  readonly undone: number
}

/** The options of a retry as the command takes them, each after a space. */
export function showFlags({ from, isFromStart, ignoreCleanUp, restartChildren }: Partial<RetryRequest>): string {
  const flags = [
    from !== undefined && ` --from ${JSON.stringify(from)}`,
    isFromStart === true && ' --from-start',
    ignoreCleanUp === true && ' --ignore-clean-up',
    restartChildren === true && ' --restart-children',
  ]
  return flags.filter(Boolean).join('')
}
