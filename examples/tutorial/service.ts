import { type Nursery, openNursery, run } from 'greenroom'
import { words } from './words.ts'

async function startWorker(nursery: Nursery): Promise<void> {
  await nursery.startActor('worker', { modules: [words] })
  console.log('ready')
}

await run(() => openNursery(startWorker, { strategy: 'one-for-one' }), { mesh: 'words', name: 'service' })
