// Compares calls through a service with calls through portals to the same replicas, which take turns.
import { openNursery, type Portal, run, service } from '../../index.ts'
import { serve } from '../driver.ts'
import { ARGUMENT } from '../subject.ts'
import { compareRates } from '../timing/load.ts'
import { echo, handle, replica } from './replica.ts'

/** Milliseconds that each replica takes for `handle`. */
const HANDLE_MS = [2, 2, 20]

await run(() =>
  openNursery(async (nursery) => {
    const portals = await Promise.all(
      HANDLE_MS.map(async (handleMs, i) => {
        const groups = i === 0 ? ['one', 'three', 'uneven'] : ['three', 'uneven']
        return await nursery.startActor(`replica-${i}`, { modules: [replica], groups, statespace: { handleMs } })
      }),
    )
    const died = Promise.withResolvers<never>()
    nursery.signal.addEventListener('abort', () => died.reject(nursery.signal.reason))
    await serve(async (command) => {
      if (command.type !== 'service') throw new Error('this pair measures only services')
      const { group, inFlight, windowMs } = command
      const balanced = service(group)
      const count = group === 'one' ? 1 : portals.length
      let turn = 0
      const next = (): Portal => portals[turn++ % count]!
      if (group === 'uneven')
        return await compareRates(
          inFlight,
          windowMs,
          () => balanced.run(handle),
          () => next().run(handle),
        )
      return await compareRates(
        inFlight,
        windowMs,
        () => balanced.run(echo, ARGUMENT),
        () => next().run(echo, ARGUMENT),
      )
    }, died.promise)
    nursery.cancel()
  }),
)
