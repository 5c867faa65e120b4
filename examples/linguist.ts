// Runs one function in another process. The nursery ends when the function has returned.
import { expose, openNursery, run } from 'greenroom'

export function cellarDoor(): string {
  return "Dang that's beautiful"
}
expose(import.meta, { cellarDoor })

if (import.meta.main) {
  await run(() =>
    openNursery(async (nursery) => {
      const linguist = await nursery.runInActor('some_linguist', cellarDoor)
      console.log(await linguist.result())
    }),
  )
}
