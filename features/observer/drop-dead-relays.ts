import { areaLog } from '../../node/actor/log.ts'
import { BackgroundTask } from '../../node/async/background-task.ts'
import { describeError } from '../../node/errors/errors.ts'
import { CONNECTION_CHECK_MS } from '../../node/network/connections/connection-monitor.ts'
import { relayPeerOf } from '../../node/network/connections/multiaddrs.ts'
import type { CallingNetwork } from '../../node/network/network.ts'
import { askAll, unanswered } from '../../nursery/inspect/ask-all.ts'
import { GATE_TIMEOUT_MS, type ObserverConnection } from './observer-connection.ts'

/** The last chance of a relay that is silent and no longer listed. */
const LAST_PROBE_MS = 1_000

/**
 * Ends an observer's connections to relays that the mesh has declared dead. A frozen relay keeps them open, and their
 * calls would wait for ever. Members hear of the verdict, but an observer must ask another root.
 */
export function dropDeadRelays(connection: ObserverConnection, network: CallingNetwork): void {
  const work = async (): Promise<number> => {
    const inUse = new Set(network.connections().flatMap(({ address }) => relayPeerOf(address) ?? []))
    const relays = [...inUse]
      .filter((id) => network.isConnected(id))
      .map((id) => ({ id, name: 'a relay', addresses: [] }))
    const silent = unanswered(await askAll(relays, async (relay) => await connection.ping(relay), GATE_TIMEOUT_MS))
    if (silent.length === 0) return CONNECTION_CHECK_MS
    const listed = new Set((await connection.members()).map(({ id }) => id))
    for (const { actor } of silent) if (!listed.has(actor.id)) await network.abortUnresponsive(actor.id, LAST_PROBE_MS)
    return CONNECTION_CHECK_MS
  }
  const report = (error: unknown): void =>
    areaLog('actor').warn(`a relay does not answer, so its calls wait: ${describeError(error)}`)
  const task = new BackgroundTask({ scope: connection.scope, work, retryMs: () => CONNECTION_CHECK_MS, report })
  task.runAfter(CONNECTION_CHECK_MS)
}
