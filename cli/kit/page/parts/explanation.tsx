import type { VNode } from 'preact'
import type { Why } from '../../routes/messages.ts'
import { type Answer, useQuery } from '../request.ts'
import { actors } from '../state.ts'
import { EventList, Gaps } from './event-list.tsx'

export function Explanation({ actor }: { actor: string }): VNode {
  return <Causes {...useQuery<Why>('/why', { actor })} />
}

/** Why an actor ended: the first cause, then what followed from it. */
export function Causes({ value, error }: Answer<Why>): VNode {
  if (value === undefined) return <p class="nothing">{error ?? 'Reading the history…'}</p>
  const { state, chain, complete, gaps } = value
  const { name, id } = value.actor
  const [cause, ...effects] = chain.toReversed()
  return (
    <div class="body">
      {state === 'absent' && <p>The mesh has no actor “{name}”, and no record of one that has ended.</p>}
      {state === 'running' && <p>{name} is still running.</p>}
      {state === 'unknown' && (
        <p>No end of {name} is recorded: it was killed, its machine went down, or it is out of reach.</p>
      )}
      {cause && actors.value.has(id) && <p>{name} is in the mesh now. This is its latest recorded end.</p>}
      {cause && (
        <div class={`cause ${cause.tone}`}>
          <h3>{complete ? 'First cause' : 'Earliest known cause'}</h3>
          <EventList rows={[cause]} kind="chain" />
        </div>
      )}
      {effects.length > 0 && (
        <div class="effects">
          <h3>What followed</h3>
          <EventList rows={effects} kind="chain" />
        </div>
      )}
      <Gaps gaps={gaps} />
    </div>
  )
}
