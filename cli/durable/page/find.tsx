import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { useQuery } from '../../kit/page/request.ts'
import { choose, hrefWith, route } from '../../kit/page/route.ts'
import type { KeyList, KeyQuery } from '../messages.ts'
import { Key } from './key.tsx'

const AS_TYPED = { autocapitalize: 'off', autocomplete: 'off', spellcheck: false } as const

interface FindProps {
  /** The names of each kind's fields. */
  readonly kinds: ReadonlyMap<string, readonly string[]>
}

/** Lists the entities that the choices `list`, `prefix`, `where` and `after` select. */
export function Find({ kinds }: FindProps): VNode {
  const { list, prefix, where, after } = route.value.choices
  const [picked, setPicked] = useState(list)
  // Submitting the same query reads it again.
  const [submits, setSubmits] = useState(0)
  const kind = picked !== undefined && kinds.has(picked) ? picked : kinds.keys().next().value!
  const fields = kinds.get(kind)!
  const submit = (event: SubmitEvent): void => {
    event.preventDefault()
    const form = new FormData(event.currentTarget as HTMLFormElement)
    const textOf = (name: string): string | undefined => (form.get(name) as string | null) ?? undefined
    choose({ list: kind, prefix: textOf('prefix'), where: textOf('where'), after: undefined })
    setSubmits(submits + 1)
  }
  return (
    <section class="card entity look-up" aria-label="Find entities">
      <form onSubmit={submit}>
        <h2>Find entities</h2>
        <select aria-label="Kind to list" value={kind} onChange={(event) => setPicked(event.currentTarget.value)}>
          {Array.from(kinds.keys(), (name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
        <input
          name="prefix"
          aria-label="Prefix"
          placeholder="Keys that begin with"
          defaultValue={prefix}
          {...AS_TYPED}
        />
        {fields.length > 0 && (
          <input
            name="where"
            aria-label="Filters"
            placeholder={`${fields[0]}=value, …`}
            defaultValue={where}
            {...AS_TYPED}
          />
        )}
        <button>List</button>
      </form>
      {fields.length > 0 && (
        <p class="aside">
          Fields: {fields.join(', ')}. Compare them with =, !=, &lt;, &lt;=, &gt; or &gt;=. Days and times are in UTC.
        </p>
      )}
      {list !== undefined && <Keys key={`${submits} ${after}`} query={{ kind: list, prefix, where, after }} />}
    </section>
  )
}

function Keys({ query }: { query: KeyQuery }): VNode {
  const { value, error } = useQuery<KeyList>('/entities/keys', query)
  if (error !== undefined) return <p class="aside bad toned">No list: {error}</p>
  if (value === undefined) return <p class="nothing">Reading…</p>
  const { items, hasMore } = value
  return (
    <>
      <ul class="work" aria-label="Found entities">
        {items.map(({ key, target, state }) => (
          <li key={target}>
            <div>
              <a href={hrefWith({ entity: `${query.kind}/${target}`, 'timers-page': undefined })}>
                <Key text={key} />
              </a>
            </div>
            <p class="muted">{state}</p>
          </li>
        ))}
      </ul>
      {items.length === 0 && <p class="aside">No stored entity matches.</p>}
      {(hasMore || query.after !== undefined) && (
        <footer class="pager">
          <a class="button" aria-disabled={query.after === undefined} href={hrefWith({ after: undefined })}>
            First
          </a>
          <a class="button" aria-disabled={!hasMore} href={hrefWith(hasMore ? { after: items.at(-1)!.target } : {})}>
            Next
          </a>
        </footer>
      )}
    </>
  )
}
