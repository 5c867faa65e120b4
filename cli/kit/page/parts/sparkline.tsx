import type { VNode } from 'preact'
import type { Tone } from '../../routes/messages.ts'

const POINTS = 40

/** The latest values as a small line, scaled from 0. */
export function Sparkline({ values, tone = 'good' }: { values: readonly (number | undefined)[]; tone?: Tone }): VNode {
  const known = values.filter((value) => value !== undefined).slice(-POINTS)
  const most = Math.max(0, ...known)
  const line = known.map((value, i) => `${(100 * i) / (known.length - 1)},${29 - (26 * value) / (most || 1)}`).join(' ')
  return (
    <svg class={`spark ${most > 0 ? tone : 'dim'}`} viewBox="0 0 100 30" preserveAspectRatio="none" aria-hidden="true">
      {known.length > 1 && (
        <>
          <polygon points={`0,30 ${line} 100,30`} />
          <polyline points={line} />
        </>
      )}
    </svg>
  )
}
