import type { VNode } from 'preact'
import { showTime } from '../../output/units.ts'
import type { TimelineRow } from '../../routes/messages.ts'
import { clock } from '../format.ts'
import { href, hrefWith } from '../route.ts'

interface EventListProps {
  readonly rows: readonly TimelineRow[]
  /** `chain` lists causes, which need no further "why". */
  readonly kind: 'brief' | 'full' | 'chain'
}

export function EventList({ rows, kind }: EventListProps): VNode {
  return (
    <ol class={`events ${kind}`}>
      {rows.map(({ id, at, tone, type, parts, ended }) => (
        <li key={id}>
          <time>{kind === 'brief' ? clock(at) : showTime(at)}</time>
          <span class="rail">
            <i class={`dot ${tone}`} />
          </span>
          {kind === 'full' && <span class={`type toned clip wide-only ${tone}`}>{type}</span>}
          <p>
            {parts.map((part) =>
              typeof part === 'string' ? (
                part
              ) : (
                <a href={href('actor', { id: part.id })} title={part.id}>
                  {part.name}
                </a>
              ),
            )}
          </p>
          {ended && kind !== 'chain' && (
            <a class="button why" href={hrefWith({ why: ended })}>
              Why?
            </a>
          )}
        </li>
      ))}
    </ol>
  )
}

/** Tells what a list lacks. */
export function Gaps({ gaps }: { gaps: readonly string[] }): VNode {
  return (
    <>
      {gaps.map((gap) => (
        <p class="note">Incomplete: {gap}</p>
      ))}
    </>
  )
}
