import { Condition } from '../node/async/condition.ts'
import { type CancelScope, untilCancelled } from '../node/scopes/cancel-scope.ts'

/** A point in a page's own commits, which a gateway counts for each connection. */
export interface Progress {
  /** Grows with each reconnect. */
  readonly connection: number
  readonly commits: number
}

/** An open watch, and the last commit that it is known to show. */
export interface Tracked {
  show(progress: Progress): void
  end(): void
}

/** Lets a call wait until the page's watches of its key show its change. */
export class OwnCommits {
  readonly #watches = new Map<string, Set<{ shown?: Progress }>>()
  readonly #changed = new Condition()

  track(path: string): Tracked {
    const watch: { shown?: Progress } = {}
    const watches = this.#watches.get(path) ?? new Set()
    this.#watches.set(path, watches.add(watch))
    return {
      show: (progress) => {
        watch.shown = progress
        this.#changed.notify()
      },
      end: () => {
        watches.delete(watch)
        if (watches.size === 0) this.#watches.delete(path)
        this.#changed.notify()
      },
    }
  }

  /** Also returns at a cancel or a timeout, because the call has committed all the same. */
  async untilShown(path: string, commit: Progress, scope: CancelScope): Promise<void> {
    const watches = this.#watches.get(path)
    if (watches === undefined) return
    // A later watch begins after the commit.
    const earlier = [...watches]
    const isShown = (): boolean => earlier.every((one) => !watches.has(one) || hasReached(one.shown, commit))
    try {
      await untilCancelled(scope, this.#changed.until(isShown))
    } catch {
      return
    }
    // A loop over the watch gets its turn first.
    await new Promise((resolve) => setImmediate(resolve))
  }
}

function hasReached(shown: Progress | undefined, { connection, commits }: Progress): boolean {
  if (shown === undefined) return false
  return shown.connection > connection || (shown.connection === connection && shown.commits >= commits)
}
