import type { Pool } from '../../../../index.ts'
import { delayInput } from '../../../../node/network/libp2p-internals/transport-input.ts'
import { currentRuntime } from '../../../../nursery/runtime/actor-runtime.ts'

/** Delays what the pool's present workers send to it, until the result is called. */
export function delayWorkers({ workers }: Pick<Pool, 'workers'>, ms: number): () => void {
  const ends: (() => void)[] = []
  currentRuntime().network.eachConnection((connection) => {
    if (workers.some(({ id }) => id === connection.remotePeer.toString())) ends.push(delayInput(connection, ms))
  })()
  return () => ends.forEach((end) => end())
}

/** The most tasks that one worker has been sent and has not answered. */
export function tasksInWorker(pool: Pool): number {
  const { rpc } = currentRuntime()
  const tasksOf = (id: string): unknown[] =>
    rpc.callsTo(id).filter((call) => rpc.builtins.runsUserCode(call.functionId))
  return Math.max(0, ...pool.workers.map(({ id }) => tasksOf(id).length))
}
