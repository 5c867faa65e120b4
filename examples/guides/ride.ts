import { run, workflow } from 'greenroom'

const offer = workflow(import.meta, 'offer', async (flow, taxi: string, answerMs: number) => {
  try {
    await flow.step('offer', () => console.log(`offered to the ${taxi} taxi`))
    await flow.sleep('answer', answerMs) // A real one waits with flow.receive('answer').
    return 'accepted'
  } catch (error) {
    const withdraw = (): void => console.log(`withdrawn from the ${taxi} taxi`)
    await flow.shield(() => flow.step('withdraw', withdraw, { attempts: Infinity }))
    throw error
  }
})

const ride = workflow(import.meta, 'ride', (flow) =>
  flow.nursery(
    'offers',
    async (nursery) => {
      await nursery.start('red', offer, 'red', 5_000)
      await nursery.start('blue', offer, 'blue', 3_600_000)
    },
    { first: true },
  ),
)

async function main(): Promise<void> {
  await ride.get('17').start()
  console.log(await ride.get('17').result())
}
await run(main, { modules: [ride, offer], store: 'sqlite:rides.db' })
