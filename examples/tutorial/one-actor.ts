import { openNursery, run } from 'greenroom'
import { count } from './words.ts'

await run(() =>
  openNursery(async (nursery) => {
    const portal = await nursery.runInActor('counter', count, 'to be or not to be')
    console.log(`${await portal.result()} words`)
  }),
)
