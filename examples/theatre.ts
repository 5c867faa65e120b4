// A daemon actor serves calls until it is cancelled. Without the cancel, the nursery would wait for ever.
import { expose, openNursery, run } from 'greenroom'

/** Runs in frank's process. */
export function movieTheatreQuestion(): string {
  return 'have you ever seen a portal?'
}
export const theatre = expose(import.meta, { movieTheatreQuestion })

if (import.meta.main) {
  await run(() =>
    openNursery(async (nursery) => {
      const frank = await nursery.startActor('frank', { modules: [theatre] })
      console.log(await frank.run(movieTheatreQuestion))
      console.log(await frank.run(movieTheatreQuestion))
      await frank.cancelActor()
    }),
  )
}
