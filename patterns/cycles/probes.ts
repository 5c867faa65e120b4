// Finds calls that wait for each other, by edge chasing (Chandy, Misra and Haas, 1983).
//
// A nested call that waits for a key sends a probe to that key. The key's replica passes the probe on to each key that
// its running call is calling. If the probe returns along the call that sent it, that call waits for itself.
//
// A probe names only the two keys of one nested call, and goes to the replica that this call went to. Its answer is
// empty. So no member learns a key or can test a guess, and probes need no grant. Asking for a key's waits would not
// do, even as hashes: keys are often easy to guess.
import { randomUUID } from 'node:crypto'
import { areaLog } from '../../node/actor/log.ts'
import { backoffMs } from '../../node/async/backoff.ts'
import { addNewest } from '../../node/async/bounded.ts'
import { pause, waitAtMost } from '../../node/async/wait-at-most.ts'
import { describeError, InvalidArgument } from '../../node/errors/errors.ts'
import * as v from '../../node/input/shapes.ts'
import { CancelScope, currentScope } from '../../node/scopes/cancel-scope.ts'

/** A call waits this long before its first probe, and before the probe that confirms a cycle. */
const PROBE_AFTER_MS = 100
/** The first and the longest wait for a probe's return. The next probe then leaves. */
const PROBE_RETURN_MS = 500
const MAX_PROBE_RETURN_MS = 4_000
/** Keys that one search for a call cycle passes in a row. A longer cycle ends at its deadline. @limit Internal */
const MAX_CYCLE_KEYS = 256
/** Visits of probes that a replica remembers, so that it passes each on once. The oldest is forgotten. @limit Internal */
const MAX_PROBE_VISITS = 4_096
/** Above the longest kind with the longest escaped key. @limit Internal */
const MAX_PROBED_PATH = 8_192

/** A search for a call cycle, on its way along the nested call from one key's path to another. */
export interface CycleProbe {
  /** Random, and the same on the whole way. */
  readonly id: string
  readonly from: string
  readonly to: string
  /** How often it has been passed on. */
  readonly hops: number
}

const PATH = v.text(1, MAX_PROBED_PATH)
const PROBE: v.Shape<CycleProbe> = v.object({ id: v.text(1, 64), from: PATH, to: PATH, hops: v.count })

/** @param paths `undefined` stands for any number of paths that are not known */
export function showCycle(paths: readonly (string | undefined)[]): string {
  return paths.map((path) => (path === undefined ? '…' : JSON.stringify(path))).join(' -> ')
}

/** The probes that one replica sends and passes on. */
export class Probes {
  readonly #area: string
  readonly #deliver: (probe: CycleProbe) => Promise<void>
  /** This replica's own probes that are under way, by id. */
  readonly #awaited = new Map<string, { readonly first: CycleProbe; readonly onReturn: () => void }>()
  readonly #visits = new Set<string>()

  /** @param deliver sends a probe to the replica of its `to` */
  constructor(area: string, deliver: (probe: CycleProbe) => Promise<void>) {
    this.#area = area
    this.#deliver = deliver
  }

  /** Resolves once the key `to` turns out to wait for the running call of `from`, which is calling it. A cancel point. */
  async findCycle(from: string, to: string): Promise<void> {
    const scopes = [currentScope()]
    for (let tries = 0; ; tries++) {
      const returnMs = backoffMs(tries, PROBE_RETURN_MS, MAX_PROBE_RETURN_MS)
      await pause(PROBE_AFTER_MS, { scopes })
      if (!(await this.#returns(from, to, returnMs))) continue
      // A second probe must confirm the cycle. The first may have passed waits that never existed at the same time.
      await pause(PROBE_AFTER_MS, { scopes })
      if (await this.#returns(from, to, returnMs)) return
    }
  }

  /** Whether a probe that starts along the call from one path to another comes back to that call in time. */
  async #returns(from: string, to: string, withinMs: number): Promise<boolean> {
    const first: CycleProbe = { id: randomUUID(), from, to, hops: 0 }
    const { promise, resolve } = Promise.withResolvers<boolean>()
    this.#awaited.set(first.id, { first, onReturn: () => resolve(true) })
    try {
      this.#send(first)
      return (await waitAtMost(withinMs, promise, { scopes: [currentScope()] })) === true
    } finally {
      this.#awaited.delete(first.id)
    }
  }

  /** Takes a probe that has reached its target. @param waitsOf returns the paths that a path's running call is calling */
  receive(sent: unknown, waitsOf: (path: string) => readonly string[]): void {
    const probe = v.read(PROBE, sent, (why) => new InvalidArgument(`a probe is malformed: ${why}`))
    const awaited = this.#awaited.get(probe.id)
    const hasReturned = probe.hops > 0 && probe.from === awaited?.first.from && probe.to === awaited.first.to
    if (hasReturned) awaited.onReturn()
    else this.#passOn(probe, waitsOf(probe.to))
  }

  #passOn({ id, to, hops }: CycleProbe, waits: readonly string[]): void {
    const visit = `${id} ${to}`
    if (waits.length === 0 || hops >= MAX_CYCLE_KEYS || this.#visits.has(visit)) return
    addNewest(this.#visits, visit, MAX_PROBE_VISITS)
    for (const next of waits) this.#send({ id, from: to, to: next, hops: hops + 1 })
  }

  #send(probe: CycleProbe): void {
    // A probe is not cancelled, because a busy replica would not acknowledge that in time.
    CancelScope.beside(currentScope())
      .run(async () => await this.#deliver(probe))
      .catch((error: unknown) => {
        // The waiting call sends another probe. If the replica is gone, the calls that it held up have ended too.
        areaLog(this.#area).debug(`a probe for call cycles was lost: ${describeError(error)}`)
      })
  }
}
