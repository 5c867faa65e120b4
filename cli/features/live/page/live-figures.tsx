import type { VNode } from 'preact'
import type { FeaturePage } from '../../../kit/page/feature-page.ts'
import { Figure } from '../../../kit/page/parts/basics.tsx'
import type { LiveRow } from '../messages.ts'

export const livePage: FeaturePage = { ActorFigures: LiveFigures }

function LiveFigures({ actor }: { actor: LiveRow }): VNode {
  return (
    <>
      {actor.live?.map(([label, figures]) => (
        <Figure key={label} label={label}>
          {figures}
        </Figure>
      ))}
    </>
  )
}
