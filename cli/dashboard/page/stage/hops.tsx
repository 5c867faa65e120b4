// Draws changes on their way from root to root.
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Hop } from '../../../kit/routes/messages.ts'
import { fit } from '../views/map-layout.ts'

/** Milliseconds that the drawing of a hop takes, which is far longer than the hop. */
const HOP_MS = 1_800
/** Milliseconds for which a hop is kept. That outlasts its report, so it travels only once. */
const KEEP_MS = 12_000
/** Hops that are kept. Further ones are not drawn. */
const MAX_KEPT_HOPS = 512
const LETTER_WIDTH = 19

/** A changed record has no label, because it says nothing to an audience. */
const LABELS: Partial<Record<Hop['change'], string>> = { up: 'is up', down: 'is gone', suspected: 'is suspected' }

interface KeptHop extends Hop {
  readonly seenAt: number
  readonly label: string | undefined
}

/**
 * The hops of the last seconds, in a fixed order, because moving an element restarts its animation. Of the changes that
 * are reported together only the latest has a label, so that labels do not cover each other.
 */
export function useHops(reported: readonly Hop[], hasLabels: boolean): KeptHop[] {
  const [kept] = useState(() => new Map<string, KeptHop>())
  const now = performance.now()
  for (const { id, seenAt } of kept.values()) if (now - seenAt > KEEP_MS) kept.delete(id)
  const fresh = reported.filter(({ id }) => !kept.has(id)).slice(0, MAX_KEPT_HOPS - kept.size)
  const latest = fresh.find(({ change }) => hasLabels && LABELS[change] !== undefined)
  for (const hop of fresh) {
    const isLatest = hop.change === latest?.change && hop.actor.id === latest.actor.id
    const label = isLatest ? `${fit(hop.actor.name, 18)} ${LABELS[hop.change]}` : undefined
    kept.set(hop.id, { ...hop, seenAt: now, label })
  }
  return [...kept.values()]
}

/** Travels along its path once, when it is first drawn. */
export function TravellingHop({ hop, path, scale }: { hop: KeptHop; path: string; scale: number }): VNode {
  const { label, hopsBefore } = hop
  const timing = { animationDuration: `${HOP_MS}ms`, animationDelay: `${hopsBefore * HOP_MS}ms` }
  const width = LETTER_WIDTH * (label ?? '').length + 50
  return (
    <g class="hop" style={{ offsetPath: `path('${path}')`, ...timing }}>
      {label === undefined ? (
        <circle r={8 + 12 * scale} />
      ) : (
        <>
          <rect x={-width / 2} y={-30} width={width} height={60} rx={30} />
          <text>{label}</text>
        </>
      )}
    </g>
  )
}
