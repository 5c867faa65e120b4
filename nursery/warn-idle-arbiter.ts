import { targetOf } from '../discovery/records/actor-info.ts'
import type { Discovery } from '../discovery/shell/discovery.ts'
import { areaLog } from '../node/actor/log.ts'
import { pause } from '../node/async/wait-at-most.ts'
import { describeError, showActor } from '../node/errors/errors.ts'
import { CancelScope } from '../node/scopes/cancel-scope.ts'
import { startMeshTimer } from '../node/scopes/mesh-clock.ts'
import { ask } from '../rpc/functions/define-builtin.ts'
import { RUNS_ON_ARBITER } from './runtime/builtins.ts'

/** How long an arbiter has to call `runOnArbiter`, before the roots that have called it warn. @limit Internal */
const IDLE_ARBITER_MS = 10_000

/** The roots that have called `runOnArbiter`. */
export const arbiterWorkers = new WeakSet<Discovery>()

/** Warns of each arbiter that has not called `runOnArbiter`. Returns a function that stops watching. */
export function warnOfIdleArbiters(discovery: Discovery): () => void {
  let scope: CancelScope | undefined
  const checkAgain = (): void => {
    scope?.cancel('the arbiter has changed')
    const own = CancelScope.beside(discovery.scope)
    scope = own
    void own.run(() => checkArbiter(discovery, own))
  }
  const unlisten = discovery.onEvent(({ type }) => {
    if (type === 'arbiter') checkAgain()
  })
  checkAgain()
  return () => {
    unlisten()
    scope?.cancel('runOnArbiter has ended')
  }
}

async function checkArbiter({ state, self, rpc }: Discovery, scope: CancelScope): Promise<void> {
  const record = state.arbiter === null ? undefined : state.registry.get(state.arbiter.peerId)
  if (record === undefined || record.peerId === self.id) return
  const arbiter = showActor({ name: record.name, id: record.peerId })
  try {
    await pause(IDLE_ARBITER_MS, { timer: startMeshTimer, scopes: [scope] })
    if (await ask(rpc.portal(targetOf(record)), RUNS_ON_ARBITER)) return
    areaLog('discovery').warn(
      `the work of runOnArbiter runs nowhere, because the arbiter ${arbiter} has not called it: ` +
        'use singleton(name, work), which runs in one of the actors that call it',
    )
  } catch (error) {
    // An arbiter without a route may well run the work.
    if (!scope.cancelled)
      areaLog('discovery').info(`${arbiter} did not tell whether it has called runOnArbiter: ${describeError(error)}`)
  }
}
