/** Milliseconds before the next address is dialled in parallel (RFC 8305, section 5). @limit Internal */
export const ATTEMPT_DELAY_MS = 250

/**
 * Starts staggered attempts, returns the first success and aborts the rest (Happy Eyeballs, RFC 8305). The next attempt
 * starts after a failure or after {@link ATTEMPT_DELAY_MS}.
 *
 * @param discard disposes of a result that arrives after the race has ended
 * @throws AggregateError when all attempts fail
 */
export async function firstToAnswer<A, T>(
  targets: readonly A[],
  attempt: (target: A, signal: AbortSignal) => Promise<T>,
  discard: (late: T) => void,
  signal: AbortSignal,
): Promise<T> {
  // One controller per attempt, because the winner keeps using its signal.
  const attempts = new Map<A, AbortController>()
  const failures: unknown[] = []
  const first = Promise.withResolvers<T>()
  const waiting = [...targets]
  let won = false
  let timer: NodeJS.Timeout | undefined
  const tryNext = (): void => {
    clearTimeout(timer)
    const [target] = waiting.splice(0, 1)
    if (target === undefined) return
    timer = setTimeout(tryNext, ATTEMPT_DELAY_MS)
    const own = new AbortController()
    attempts.set(target, own)
    attempt(target, own.signal).then(
      (result) => {
        if (won) discard(result)
        else attempts.delete(target)
        won = true
        first.resolve(result)
      },
      (error: unknown) => {
        failures.push(error)
        if (failures.length === targets.length)
          first.reject(new AggregateError(failures, 'none of the addresses answered'))
        else if (!won) tryNext()
      },
    )
  }
  const onAbort = (): void => first.reject(signal.reason as Error)
  signal.addEventListener('abort', onAbort)
  if (signal.aborted) onAbort()
  else if (targets.length === 0) first.reject(new AggregateError([], 'there is no address to dial'))
  else tryNext()
  try {
    return await first.promise
  } finally {
    won = true
    clearTimeout(timer)
    signal.removeEventListener('abort', onAbort)
    for (const loser of attempts.values()) loser.abort(signal.reason ?? new Error('another address answered first'))
  }
}
