import { failAfter, run, waitForActor } from '../../index.ts'
import { count } from './words.ts'

async function ask(): Promise<void> {
  const worker = await waitForActor('worker')
  console.log(`${await worker.run(count, 'the show must go on')} words`)
}

await run(() => failAfter(10_000, ask), { mesh: 'tutorial', name: 'client', listen: [':4003'], profile: 'lan' })
