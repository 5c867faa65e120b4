import type { VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import { showTime } from '../../../kit/output/units.ts'
import type { Tone } from '../../../kit/routes/messages.ts'
import { plural } from '../../../kit/page/format.ts'
import { act } from '../../../kit/page/parts/acts.tsx'
import { Card, Filter } from '../../../kit/page/parts/basics.tsx'
import { route } from '../../../kit/page/route.ts'
import { textMatcher } from '../../../kit/page/search.ts'
import { hello, isLive, log } from '../../../kit/page/state.ts'

const LEVELS = ['trace', 'debug', 'info', 'warn', 'error', 'silent']
const NO_LINES = "No lines yet. What an actor prints appears here if it is deployed, or started with stdio: 'log'."
const TONES: Readonly<Record<string, Tone>> = { info: 'good', warn: 'warn', gap: 'warn', error: 'bad' }

/** An actor's log. It follows new lines, and holds still while it is scrolled up. */
export function ActorLog({ id, level }: { id: string; level: string | undefined }): VNode {
  const box = useRef<HTMLDivElement>(null)
  const [held, setHeld] = useState<typeof log.value>()
  const { lines, dropped } = held ?? (log.value.actor === id ? log.value : { lines: [], dropped: 0 })
  const matches = textMatcher(route.value.choices['q'])
  const shown = lines.filter((line) => line.level === 'gap' || matches(`${line.level} ${line.text}`))
  useLayoutEffect(() => {
    if (held === undefined) box.current!.scrollTop = box.current!.scrollHeight
  })
  const onScroll = (): void => {
    const { scrollHeight, scrollTop, clientHeight } = box.current!
    setHeld(scrollHeight - scrollTop - clientHeight < 24 ? undefined : (held ?? log.peek()))
  }
  const controls = (
    <>
      {held && <button onClick={() => setHeld(undefined)}>Follow</button>}
      <Filter label="Filter lines" />
      {level && <Level id={id} level={level} />}
    </>
  )
  return (
    <Card title="Log" aside={controls}>
      <div class="log" ref={box} tabIndex={0} onScroll={onScroll}>
        {dropped > 0 && <p class="muted">{plural(dropped, 'older line')} dropped</p>}
        {shown.length === 0 && <div class="nothing">{lines.length > 0 ? 'No line matches.' : NO_LINES}</div>}
        {shown.map((line) => (
          <p key={line}>
            <time>{showTime(line.at)}</time>
            <b class={`toned ${TONES[line.level] ?? 'dim'}`}>{line.level}</b>
            <span>{line.text}</span>
          </p>
        ))}
      </div>
    </Card>
  )
}

function Level({ id, level }: { id: string; level: string }): VNode {
  if (!hello.value?.mayAct) return <small>level {level}</small>
  return (
    <select
      aria-label="Log level"
      title="Log level"
      value={level}
      disabled={!isLive.value}
      onChange={({ currentTarget: select }) => {
        void act({ act: 'level', actor: id, level: select.value }).then((isDone) => {
          if (!isDone) select.value = level
        })
      }}
    >
      {LEVELS.map((one) => (
        <option>{one}</option>
      ))}
    </select>
  )
}
