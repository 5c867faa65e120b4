import { type ActorOptions, openNursery, type Portal } from '../../../../index.ts'
import { mirror } from '../../../nursery/fixtures/mirror.ts'

/** Starts an actor that echoes values, and cancels it after `body`. */
export async function withChild(body: (portal: Portal) => Promise<void>, options: ActorOptions = {}): Promise<void> {
  await openNursery(
    async (nursery) => {
      const portal = await nursery.startActor('mirror', { modules: [mirror], ...options })
      await body(portal)
      await portal.cancelActor()
    },
    options.restart === undefined ? {} : { strategy: 'one-for-one' },
  )
}
