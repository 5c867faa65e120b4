// Streams in both directions: the argument and the result are both plain async iterables.
// `pipe` puts a remote step between two local ones, with backpressure through all three.
import { pipe } from 'it-pipe'
import { expose, openNursery, run } from 'greenroom'

/** Runs in the actor. `lines` streams from the caller. */
export async function* upper(lines: AsyncIterable<string>): AsyncGenerator<string> {
  for await (const line of lines) yield line.toUpperCase()
}
const chorus = expose(import.meta, { upper })

async function* script(): AsyncGenerator<string> {
  yield* ['have you ever', 'seen a portal?']
}

if (import.meta.main) {
  await run(() =>
    openNursery(async (nursery) => {
      const portal = await nursery.startActor('chorus', { modules: [chorus] })
      const lines = await pipe(
        script,
        (source) => portal.run(upper, source),
        (shouted) => Array.fromAsync(shouted),
      )
      console.log(lines.join(' '))
      nursery.cancel()
    }),
  )
}
