// A root with history on or off. It answers a window in milliseconds with its rate of calls, and `spawn` with its rate of spawns.
import { on } from 'node:events'
import { openNursery, run } from '../../index.ts'
import { actors, echo } from '../actors.ts'
import { ARGUMENT } from '../subject.ts'
import { ratePerSecond } from '../timing/load.ts'

const IN_FLIGHT = 64

await run(
  () =>
    openNursery(async (nursery) => {
      const portal = await nursery.startActor('echo', { modules: [actors] })
      const call = (): Promise<unknown> => portal.run(echo, ARGUMENT)
      process.send?.('ready')
      for await (const [request] of on(process, 'message', { close: ['disconnect'] }))
        process.send?.(
          request === 'spawn' ? await spawnRate() : (await ratePerSecond(IN_FLIGHT, Number(request), call)).rate,
        )
      nursery.cancel()
    }),
  { history: process.argv[2] === 'on' },
)

/** A whole life, because most entries are written at its end. */
async function spawnRate(): Promise<number> {
  const start = performance.now()
  await openNursery((nursery) => nursery.runInActor('spawned', echo, ARGUMENT))
  return 1_000 / (performance.now() - start)
}
