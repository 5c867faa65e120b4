// A root with history on or off. It does one turn of work for each request, and answers with its tree's CPU time so far.
import { on } from 'node:events'
import { openNursery, run } from '../../index.ts'
import { ARGUMENT } from '../subject.ts'
import { cpuMs, echo, worker } from './history-worker.ts'

export type Turn = 'calls' | 'spawn'

const IN_FLIGHT = 64
const CALLS_IN_A_ROW = 25

await run(
  () =>
    openNursery(async (nursery) => {
      const portal = await nursery.startActor('echo', { modules: [worker] })
      const loop = async (): Promise<void> => {
        for (let call = 0; call < CALLS_IN_A_ROW; call++) await portal.run(echo, ARGUMENT)
      }
      process.send?.('ready')
      for await (const [turn] of on(process, 'message', { close: ['disconnect'] })) {
        if (turn === 'calls') await Promise.all(Array.from({ length: IN_FLIGHT }, loop))
        // A whole life, because most entries are written at its end.
        else await openNursery((inner) => inner.runInActor('spawned', echo, ARGUMENT))
        process.send?.(cpuMs() + (await portal.run(cpuMs)))
      }
      nursery.cancel()
    }),
  { history: process.argv[2] === 'on' },
)
