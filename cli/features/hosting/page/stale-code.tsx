import type { VNode } from 'preact'
import type { FeaturePage } from '../../../kit/page/feature-page.ts'
import { hosts } from '../../../kit/page/state.ts'
import type { HostingRow } from '../messages.ts'

/** Hosts whose stale code is spelled out. The others have their badge. */
const STALE_HOSTS = 3

export const hostingPage: FeaturePage = { MapNotes: StaleHosts, ActorNotes: StaleCode }

function StaleHosts(): VNode {
  const roots: HostingRow[] = hosts.value.flatMap(({ root, instances }) => [root, ...instances])
  const shown = roots.filter(({ staleCode }) => staleCode !== undefined).slice(0, STALE_HOSTS)
  return (
    <>
      {shown.map((root) => (
        <StaleCode key={root.id} actor={root} />
      ))}
    </>
  )
}

/** A note if a hosting root's code differs from an owner's. */
function StaleCode({ actor }: { actor: HostingRow }): VNode | null {
  if (actor.staleCode === undefined) return null
  return (
    <p class="note" role="status">
      Stale code on {actor.name}: {actor.staleCode.join('; ')}. Copy the newer files and restart the actors, or use{' '}
      <code>greenroom run --ship</code>.
    </p>
  )
}
