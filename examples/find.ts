// Looks up the mesh's elected arbiter, and an actor by name.
import { currentActor, expose, findActor, getArbiter, openNursery, run } from 'greenroom'

export function whereAreYou(): string {
  return `${currentActor().name} runs in process ${process.pid}`
}
const service = expose(import.meta, { whereAreYou })

if (import.meta.main) {
  await run(
    () =>
      openNursery(async (nursery) => {
        const { portal: arbiter } = await getArbiter()
        console.log(`${arbiter.name} is the arbiter`)

        await nursery.startActor('my_service', { modules: [service] })
        const found = await findActor('my_service')
        console.log(await found?.run(whereAreYou))

        const missing = await findActor('nobody')
        console.log(`nobody is ${missing === undefined ? 'not there' : 'there'}`)
        nursery.cancel()
      }),
    { name: 'director' },
  )
}
