import { isDeepStrictEqual } from 'node:util'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { currentScope } from '../../../node/scopes/cancel-scope.ts'
import type { RouteTable } from '../kind/builtins.ts'
import type { Report } from '../kind/messages.ts'

/** The longest wait of a caller's request for new routes. @limit Internal */
const ROUTES_WAIT_MS = 1_000

/** Tells callers which owner serves each shard. */
export class RoutePublisher {
  #table: RouteTable = { serial: 0, owners: [], closing: [] }
  readonly #waiters = new Set<() => void>()

  /** Serves `keysRoutes`. */
  async read(seen: number): Promise<RouteTable> {
    if (seen !== this.#table.serial) return this.#table
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#waiters.add(resolve)
    await waitAtMost(ROUTES_WAIT_MS, promise, { scopes: [currentScope()] }).finally(() => this.#waiters.delete(resolve))
    return this.#table
  }

  /**
   * @param reports by peer id, with the owner's own
   * @param tokens the latest of each shard. An owner that is cut off may still report an older one.
   */
  update(reports: ReadonlyMap<string, Report | null | undefined>, tokens: readonly (string | undefined)[]): void {
    const owners: (string | null)[] = tokens.map(() => null)
    const closing: number[] = []
    for (const [id, report] of reports)
      for (const [index, { phase, token }] of report?.shards.entries() ?? []) {
        if (token !== tokens[index] || phase === 'taking') continue
        owners[index] = id
        if (phase === 'closing') closing.push(index)
      }
    const { serial } = this.#table
    if (isDeepStrictEqual({ serial, owners, closing }, this.#table)) return
    this.#table = { serial: serial + 1, owners, closing }
    for (const wake of this.#waiters) wake()
  }
}
