import { randomUUID } from 'node:crypto'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { DEBUG_HOLD } from './builtins.ts'
import { waitAtMost } from '../../node/async/wait-at-most.ts'
import type { Rpc } from '../../rpc/rpc.ts'
import { DEBUG_RENEW_MS, HOLD_REPORT_MS } from './limits.ts'
import type { HoldOrder, HoldReport, HoldRound } from './protocol.ts'

export const NOTHING_HELD: HoldReport = { callers: [], held: [] }

/** Sends the hold orders of one stop, and later releases all who got one. */
export class HoldSender {
  readonly #rpc: Rpc
  readonly #targets = new Map<string, Target>()
  readonly #unanswered = new Set<string>()

  constructor(rpc: Rpc) {
    this.#rpc = rpc
  }

  /** Never rejects: an unreachable actor holds nothing. */
  async send(target: Target, round: HoldRound, order: HoldOrder): Promise<HoldReport> {
    // Renewals must not pile up in an actor that is paused itself.
    const key = JSON.stringify([target.id, order])
    if (this.#unanswered.has(key)) return NOTHING_HELD
    this.#unanswered.add(key)
    this.#targets.set(target.id, target)
    // The next actor gives up first, so that its partial report still arrives.
    const next: HoldRound = { ...round, waitMs: round.waitMs * 0.8 }
    const reply = new CancelScope()
      .run(async () => await ask(this.#rpc.portal(target), DEBUG_HOLD, next, order))
      .catch(() => NOTHING_HELD)
      .finally(() => this.#unanswered.delete(key))
    const report = await waitAtMost(round.waitMs, reply)
    return Array.isArray(report?.callers) && Array.isArray(report.held) ? report : NOTHING_HELD
  }

  async release(round: HoldRound): Promise<void> {
    const sent = [...this.#targets.values()].map((target) => this.send(target, round, { type: 'release' }))
    this.#targets.clear()
    await Promise.all(sent)
  }
}

/** Takes the first chain of callers, and every held deadline. */
export async function mergeReports(pending: readonly Promise<HoldReport>[]): Promise<HoldReport> {
  const reports = await Promise.all(pending)
  return {
    callers: reports.find(({ callers }) => callers.length > 0)?.callers ?? [],
    held: [...new Set(reports.flatMap(({ held }) => held))],
  }
}

export interface RenewedHold {
  readonly report: Promise<HoldReport>
  release(): Promise<void>
}

/** Starts the hold of a new stop, and renews it until it is released. */
export function renewHold(
  actor: string,
  apply: (round: HoldRound) => Promise<HoldReport>,
  release: (round: HoldRound) => Promise<void>,
): RenewedHold {
  const stop = randomUUID()
  let round = 0
  const next = (): HoldRound => ({ stop, actor, round: ++round, waitMs: HOLD_REPORT_MS })
  const timer = setInterval(() => void apply(next()), DEBUG_RENEW_MS)
  return {
    report: apply(next()),
    release: async () => {
      clearInterval(timer)
      await release(next())
    },
  }
}
