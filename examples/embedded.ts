// Embeds an actor in a plain script. The script keeps control of its signals and its exit.
//   node examples/embedded.ts
import { expose, joinMesh, openNursery } from 'greenroom'

export function count(text: string): number {
  return text.split(/\s+/).length
}
expose(import.meta, { count })

if (import.meta.main) {
  const mesh = await joinMesh({ name: 'script' })
  await openNursery(async (nursery) => {
    const counter = await nursery.runInActor('counter', count, 'have you ever seen a portal?')
    console.log(`${mesh.actor.name} hears of ${await counter.result()} words`)
  })
  await mesh.leave()
  console.log('the script goes on without a mesh')
}
