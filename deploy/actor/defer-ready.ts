/** A deployed actor has a process of its own, and no runtime yet while its file is imported. */
let pending = 0
let isUsed = false

/**
 * Keeps a deployed file from being ready until the returned function is called.
 *
 * Call it in `--main` before the first `await`, or at the top of the file. Until it is ready, the old version serves,
 * the new actor is in no group and serves no entities, and calls to it wait. The start fails if that takes longer than
 * `--start-timeout`. If you call `deferReady` several times, the actor is ready when all returned functions have been
 * called. It has no effect outside a deployed file's actor, or once that actor is ready.
 *
 * @example
 * ```ts
 * export async function serve(): Promise<void> {
 *   const ready = deferReady()
 *   await service('stock').call('stock#warmUp')
 *   ready()
 * }
 * ```
 */
export function deferReady(): () => void {
  let isDone = false
  isUsed = true
  pending += 1
  return () => {
    if (!isDone) pending -= 1
    isDone = true
  }
}

/** What the program has said through {@link deferReady}. */
export function declaredReadiness(): 'nothing' | 'not yet' | 'ready' {
  if (!isUsed) return 'nothing'
  return pending > 0 ? 'not yet' : 'ready'
}
