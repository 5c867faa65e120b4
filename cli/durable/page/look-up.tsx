import type { VNode } from 'preact'
import { useEffect, useRef, useState } from 'preact/hooks'
import { count } from '../../kit/page/format.ts'
import { useQuery } from '../../kit/page/request.ts'
import { choose, route } from '../../kit/page/route.ts'
import type { StateAnswer } from '../messages.ts'
import { PagedWork } from './work-list.tsx'

/** Shows the entity that the choice `entity` names as `kind/key`. A new `revision` reads it again. */
export function LookUp({ kinds, revision }: { kinds: readonly string[]; revision: string }): VNode {
  const { entity } = route.value.choices
  const [, kind, key = ''] = /^([^/]+)\/(.*)$/s.exec(entity ?? '') ?? []
  // Submitting the same key reads it again.
  const [submits, setSubmits] = useState(0)
  const card = useRef<HTMLElement>(null)
  const kindField = useRef<HTMLSelectElement>(null)
  const keyField = useRef<HTMLInputElement>(null)
  useEffect(() => {
    if (kind === undefined) return
    kindField.current!.value = kind
    keyField.current!.value = key
    card.current!.scrollIntoView({ block: 'center' })
  }, [kind, key])
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    choose({ entity: `${kindField.current!.value}/${keyField.current!.value}`, 'timers-page': undefined })
    setSubmits(submits + 1)
  }
  return (
    <section ref={card} class="card entity look-up" aria-label="Look up a key">
      <form onSubmit={submit}>
        <h2>Look up a key</h2>
        <select ref={kindField} aria-label="Kind">
          {kinds.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <input
          ref={keyField}
          aria-label="Key"
          placeholder="Key"
          autocapitalize="off"
          autocomplete="off"
          spellcheck={false}
        />
        <button>Look up</button>
      </form>
      {kind !== undefined && <Found key={`${submits} ${entity}`} query={{ kind, key }} revision={revision} />}
    </section>
  )
}

function Found({ query, revision }: { query: { kind: string; key: string }; revision: string }): VNode {
  const { value, error } = useQuery<StateAnswer>('/entities/state', query, revision)
  return (
    <>
      {error !== undefined && <p class="aside bad toned">No state: {error}</p>}
      {value !== undefined && value.isStored !== true && (
        <p class="aside warn toned">
          {value.isStored === false
            ? 'No state is stored under this key. This is the initial state of its kind.'
            : 'The keys cannot be listed, so this may be the initial state of a key that was never stored.'}
        </p>
      )}
      {value !== undefined && (
        <pre aria-label="State" tabIndex={0}>
          {value.state}
        </pre>
      )}
      {Boolean(value?.omitted) && (
        <p class="aside">
          {count(value?.omitted)} more characters are left out: use <code>greenroom entities show</code>.
        </p>
      )}
      <PagedWork query={query} choice="timers-page" revision={revision} />
    </>
  )
}
