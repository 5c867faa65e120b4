import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { Tone } from '../../kit/routes/messages.ts'
import { FEATURE_PAGES } from './features.ts'
import { plural } from '../../kit/page/format.ts'
import { href } from '../../kit/page/route.ts'
import { actorMatcher, textMatcher } from '../../kit/page/search.ts'
import { actors } from '../../kit/page/state.ts'
import { patterns } from './views/patterns.tsx'
import { Dialog } from '../../kit/page/parts/dialog.tsx'

/** A further result leads to the whole list. */
const SHOWN_ACTORS = 7

interface Result {
  readonly label: string
  readonly note: string
  readonly to: string
  readonly tone?: Tone
}

export function SearchDialog({ onClose }: { onClose: () => void }): VNode {
  const [query, setQuery] = useState('')
  const [cursor, setCursor] = useState(0)
  const results = useResults(query.trim())
  const chosen = Math.min(cursor, results.length - 1)
  const onKeyDown = (event: KeyboardEvent): void => {
    if (event.isComposing) return
    if (event.key === 'ArrowDown') setCursor((chosen + 1) % results.length)
    else if (event.key === 'ArrowUp') setCursor((chosen + results.length - 1) % results.length)
    else if (event.key === 'Enter') {
      location.assign(results[chosen]!.to)
      onClose()
    } else return
    event.preventDefault()
  }
  return (
    <Dialog title="Search" onClose={onClose}>
      <div class="body">
        <input
          type="text"
          autofocus
          role="combobox"
          aria-expanded
          aria-controls="results"
          aria-activedescendant={`result-${chosen}`}
          placeholder="Name, peer id, tag, group, machine, pool, topic or run"
          spellcheck={false}
          value={query}
          onKeyDown={onKeyDown}
          onInput={({ currentTarget }) => {
            setQuery(currentTarget.value)
            setCursor(0)
          }}
        />
        <div id="results" role="listbox">
          {results.map(({ label, note, to, tone = 'dim' }, index) => (
            <a id={`result-${index}`} role="option" aria-selected={index === chosen} href={to} onClick={onClose}>
              <i class={`dot ${tone}`} />
              <span class="clip">{label}</span>
              <small class="clip">{note}</small>
            </a>
          ))}
        </div>
      </div>
    </Dialog>
  )
}

function useResults(q: string): Result[] {
  const found = [...actors.value.values()].filter(actorMatcher(q))
  found.sort((a, b) => Number(b.name === q) - Number(a.name === q))
  const results = found.slice(0, SHOWN_ACTORS).map(({ name, id, tone, root }): Result => {
    const note = root === id ? 'root' : `on ${actors.value.get(root)?.name ?? 'an unknown root'}`
    return { label: name, note, tone, to: href('actor', { id }) }
  })
  if (found.length > SHOWN_ACTORS)
    results.push({ label: `All ${plural(found.length, 'matching actor')}`, note: 'Actors', to: href('actors', { q }) })
  const matches = textMatcher(q)
  const [first, ...others] = patterns.value.filter(({ kind, name }) => matches(`${kind} ${name}`))
  if (first !== undefined) {
    const label = `${first.kind} ${first.name}${others.length > 0 ? ` and ${others.length} more` : ''}`
    results.push({ label, note: 'Pools & services', to: href('pools', { q }) })
  }
  for (const { label: note, useSearch } of FEATURE_PAGES.flatMap(({ view }) => view ?? []))
    results.push(...(useSearch?.(q) ?? []).map((result) => ({ ...result, note })))
  // A workflow's name also matches the actors that serve it.
  const isExact = ({ label }: Result): number => Number(` ${label}`.endsWith(` ${q}`))
  results.sort((a, b) => isExact(b) - isExact(a))
  return [...results, { label: q ? `Entries with “${q}”` : 'All entries', note: 'History', to: href('history', { q }) }]
}
