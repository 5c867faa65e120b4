import { currentActor, expose, openNursery, run, waitForActor, watchActors, watchArbiter } from 'greenroom'

export function greet(caller: string): string {
  return `hello ${caller}, this is ${currentActor().name}`
}
const greeter = expose(import.meta, { greet })

async function greetOthers(): Promise<void> {
  const me = currentActor()
  for await (const { type, actor } of watchActors({ where: ({ root }) => root !== me.id })) {
    if (type === 'down') console.log(`${actor.name} has gone`)
    if (type === 'up' && actor.name.endsWith('-child')) {
      const portal = await waitForActor(actor.name)
      console.log(await portal.run(greet, me.name))
    }
  }
}

async function printArbiter(): Promise<void> {
  for await (const { actor } of watchArbiter()) console.log(`the arbiter is ${actor?.name ?? 'being elected'}`)
}

async function main(): Promise<void> {
  await openNursery(async (nursery) => {
    nursery.start(printArbiter)
    nursery.start(greetOthers)
    await nursery.startActor(`${currentActor().name}-child`, { modules: [greeter] })
  })
}
if (import.meta.main) await run(main, { mesh: 'hello', name: process.argv[2] ?? 'alice' })
