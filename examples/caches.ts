// Selects cache actors by tag and group, and broadcasts one call to all of them.
import { broadcast, currentActor, expose, findActors, groupMembers, openNursery, run, waitForActor } from 'greenroom'

const pages = new Map([
  ['/home', 'Welcome'],
  ['/news', 'Nothing new'],
])

export function forget(path: string): number {
  if (!pages.delete(path)) throw new RangeError(`no page ${path}`)
  return pages.size
}
export function drain(): void {
  const actor = currentActor()
  actor.setTags([...actor.tags, 'draining'])
}
const cache = expose(import.meta, { forget, drain })

if (import.meta.main) {
  await run(() =>
    openNursery(async (nursery) => {
      for (const zone of ['eu', 'eu', 'us'])
        await nursery.startActor(`cache-${zone}`, { modules: [cache], tags: [`zone=${zone}`], groups: ['caches'] })

      const [first, ...others] = findActors({ where: { tags: ['zone=eu'] } })
      console.log(`${1 + others.length} of ${groupMembers('caches').length} caches are in Europe`)
      await first?.run(forget, '/home')
      await first?.run(drain)

      // A broadcast sends one message to each root, however many caches run below it.
      for (const { actor, ...outcome } of await broadcast({ group: 'caches', timeoutMs: 5_000 }, forget, '/home'))
        console.log(
          `${actor.name}: ${outcome.status === 'fulfilled' ? `keeps ${outcome.value} page` : 'had forgotten it'}`,
        )

      await waitForActor({ where: { groups: ['caches'], tags: ['draining'] } })
      const serving = groupMembers('caches', { where: ({ tags }) => !tags.includes('draining') })
      console.log(`${serving.length} caches go on serving`)
      nursery.cancel()
    }),
  )
}
