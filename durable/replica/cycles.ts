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
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { RuntimeState } from '../../nursery/runtime/runtime-state.ts'
import { ask } from '../../rpc/functions/define-builtin.ts'
import { type CycleProbe, ENTITY_PROBE } from '../kind/builtins.ts'
import type { ReplicaDirectory } from '../routing/replica-directory.ts'
import { splitPath } from '../store/format.ts'
import { callCycle, type InvokedCall } from '../transaction/invocation.ts'

/** A call waits this long before its first probe, and before the probe that confirms a cycle. */
const PROBE_AFTER_MS = 100
/** The first and the longest wait for a probe's return. The next probe then leaves. */
const PROBE_RETURN_MS = 500
const MAX_PROBE_RETURN_MS = 4_000
/** Entities that one search for a call cycle passes in a row. A longer cycle ends at its deadline. @limit Internal */
const MAX_CYCLE_KEYS = 256
/** Visits of probes that a replica remembers, so that it passes each on once. The oldest is forgotten. @limit Internal */
const MAX_PROBE_VISITS = 4_096
/** Above the longest kind with the longest escaped key. @limit Internal */
const MAX_PROBED_PATH = 8_192

const PATH = v.text(1, MAX_PROBED_PATH)
const PROBE: v.Shape<CycleProbe> = v.object({ id: v.text(1, 64), from: PATH, to: PATH, hops: v.count })

/** Throws `CALL_CYCLE` once the entity that a nested call waits for turns out to wait for that call's chain. */
export async function findCycle(directory: ReplicaDirectory, { path, chain }: InvokedCall): Promise<never> {
  const probes = probesOf(directory)
  const caller = chain.at(-1)!
  const scopes = [currentScope()]
  for (let tries = 0; ; tries++) {
    const returnMs = backoffMs(tries, PROBE_RETURN_MS, MAX_PROBE_RETURN_MS)
    await pause(PROBE_AFTER_MS, { scopes })
    if (!(await probes.returns(caller, path, returnMs))) continue
    // A second probe must confirm the cycle. The first may have passed waits that never existed at the same time.
    await pause(PROBE_AFTER_MS, { scopes })
    // The keys between these belong to other callers, so the error must not name them.
    if (await probes.returns(caller, path, returnMs)) throw callCycle([caller, path, undefined, caller])
  }
}

/** Serves `entityProbe`. @param waitsOf returns the paths that the running call of a path is calling */
export function receiveProbe(
  directory: ReplicaDirectory,
  sent: unknown,
  waitsOf: (path: string) => readonly string[],
): void {
  const probe = v.read(PROBE, sent, (why) => new InvalidArgument(`a probe is malformed: ${why}`))
  probesOf(directory).arrive(probe, waitsOf(probe.to))
}

const actorProbes = new RuntimeState<Probes>()

function probesOf(directory: ReplicaDirectory): Probes {
  return actorProbes.ensure(currentRuntime(), () => new Probes(directory))
}

/** The probes that one replica sends and passes on. */
class Probes {
  readonly #directory: ReplicaDirectory
  /** This replica's own probes that are under way, by id. */
  readonly #awaited = new Map<string, { readonly first: CycleProbe; readonly onReturn: () => void }>()
  readonly #visits = new Set<string>()

  constructor(directory: ReplicaDirectory) {
    this.#directory = directory
  }

  /** Whether a probe that starts along the call from one path to another comes back to that call in time. */
  async returns(from: string, to: string, withinMs: number): Promise<boolean> {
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

  /** Takes a probe that has reached its target. @param waits the paths that the target's running call is calling */
  arrive(probe: CycleProbe, waits: readonly string[]): void {
    const awaited = this.#awaited.get(probe.id)
    const hasReturned = probe.hops > 0 && probe.from === awaited?.first.from && probe.to === awaited.first.to
    if (hasReturned) awaited.onReturn()
    else this.#passOn(probe, waits)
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
        areaLog('store').debug(`a probe for call cycles was lost: ${describeError(error)}`)
      })
  }

  async #deliver(probe: CycleProbe): Promise<void> {
    const { kind, key } = splitPath(probe.to)
    const replica = this.#directory.replicasOf(kind).choose(key)
    // Without a replica, no call holds the key.
    if (replica === undefined) return
    await ask(replica.portal, ENTITY_PROBE, probe)
  }
}
