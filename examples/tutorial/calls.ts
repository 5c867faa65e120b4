import { moveOnAfter, openNursery, RemoteActorError, run } from 'greenroom'
import { count, spell, words } from './words.ts'

await run(() =>
  openNursery(async (nursery) => {
    const worker = await nursery.startActor('worker', { modules: [words] })

    try {
      await worker.run(count, '')
    } catch (error) {
      if (!(error instanceof RemoteActorError)) throw error
      console.log(String(error.cause))
    }

    for await (const letter of worker.run(spell, 'hi')) console.log(letter)

    const { cancelled } = await moveOnAfter(200, () => Array.fromAsync(worker.run(spell, 'incomprehensibilities')))
    console.log(`cancelled: ${cancelled}`)

    nursery.cancel()
  }),
)
