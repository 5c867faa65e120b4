import { type Nursery, openNursery, run, waitForActor } from '../../index.ts'
import { words } from './words.ts'

const hosts = ['alpha', 'beta']

async function startWorkers(nursery: Nursery): Promise<void> {
  for (const host of hosts) await waitForActor(host)
  await nursery.startActor('worker', { modules: [words], on: hosts })
  await nursery.startActor('worker', { modules: [words], on: hosts })
  console.log('ready')
}

await run(() => openNursery(startWorkers, { strategy: 'one-for-one' }), {
  mesh: 'tutorial',
  name: 'service',
  listen: [':4002'],
  profile: 'lan',
})
