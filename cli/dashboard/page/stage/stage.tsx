import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { count, plural } from '../../../kit/page/format.ts'
import { StopButton } from '../../../kit/page/parts/acts.tsx'
import { href } from '../../../kit/page/route.ts'
import { actors, arbiter, hello, hosts, totals } from '../../../kit/page/state.ts'
import { type Line, Narrator, type Scene } from './narrator.ts'
import { StageMap } from './stage-map.tsx'

/** Milliseconds for which a line stays, at least and at most. */
const MIN_LINE_MS = 2_000
const MAX_LINE_MS = 12_000
/** Milliseconds between two looks for news. */
const LOOK_MS = 200

/** The mesh for an audience: a map that fills the screen, and one line that tells what happens. */
export function Stage(): VNode {
  const { arbiter: leader } = sceneNow()
  const { size } = actors.value
  const { measured, served } = totals.value
  const line = useNews() ?? { text: leader ? `${leader.name} is the arbiter` : 'The mesh has no arbiter', tone: 'dim' }
  return (
    <section class="stage" aria-label="Stage">
      <header>
        <a href={href('')} title="Leave the stage">
          <img src="/icon.svg" alt="" />
          <b>greenroom</b>
          <span class="clip">{hello.value?.mesh}</span>
        </a>
        {leader && <StopButton actor={leader} how="kill" label="Kill the arbiter" />}
        <p>
          <b>{plural(size, 'actor')}</b>
          {measured > 0 && <b>{`${measured < size ? 'at least ' : ''}${count(served)} calls/s`}</b>}
        </p>
      </header>
      <StageMap />
      <p role="status" aria-label="News" class={`news clip ${line.tone}`}>
        {line.text}
      </p>
      <ul class="symbols">
        <li class="arbiter">arbiter</li>
        <li class="connection">standing connection</li>
        <li class="calls">calls</li>
        <li class="hop">gossip, in slow motion</li>
      </ul>
    </section>
  )
}

function sceneNow(): Scene {
  return { hosts: hosts.value, arbiter: actors.value.get(arbiter.value?.id ?? '') }
}

/** The current line; undefined when there has been no news for a while. */
function useNews(): Line | undefined {
  const [line, setLine] = useState<Line>()
  useEffect(() => {
    const narrator = new Narrator(sceneNow())
    let toldAt = -Infinity
    const timer = setInterval(() => {
      const age = performance.now() - toldAt
      if (age < MIN_LINE_MS) return
      const next = narrator.next(sceneNow())
      if (next !== undefined) toldAt = performance.now()
      if (next !== undefined || age > MAX_LINE_MS) setLine(next)
    }, LOOK_MS)
    return () => clearInterval(timer)
  }, [])
  return line
}
