// Small parts that every view uses.
import type { ComponentChildren, RefObject, VNode } from 'preact'
import { useLayoutEffect, useRef, useState } from 'preact/hooks'
import type { ActorRow, Ref, Tone } from '../../routes/messages.ts'
import { choose, href, hrefWith, route } from '../route.ts'
import { actors, arbiter } from '../state.ts'
import { Icon, type ICONS } from './icon.tsx'

interface Parent {
  readonly children?: ComponentChildren
}

/** A change of filter returns to the first page. */
const FIRST_PAGE = { page: undefined, before: undefined }

export function Badge({ tone, children }: Parent & { tone: Tone }): VNode {
  return (
    <span class={`badge ${tone}`}>
      {tone === 'arbiter' ? <Icon name="crown" /> : <i class="dot" />}
      {children}
    </span>
  )
}

export function ArbiterBadge({ id }: { id: string }): VNode | null {
  return arbiter.value?.id === id ? <Badge tone="arbiter">arbiter</Badge> : null
}

/** A link to a member, with its health. `data-actor` has it polled while it is on screen. */
export function ActorLink({ actor: { name, id } }: { actor: Ref }): VNode {
  const member = actors.value.get(id)
  if (member === undefined)
    return (
      <span class="muted" title="Not a listed actor: an observer, a guest, or gone">
        {name}
      </span>
    )
  return (
    <a class="actor" href={href('actor', { id })} data-actor={id} title={`${name}: ${member.health}`}>
      <i class={`dot ${member.tone}`} />
      <span class="clip">{name}</span>
    </a>
  )
}

export function Card({ title, aside, children }: Parent & { title: string; aside?: ComponentChildren }): VNode {
  return (
    <section class="card" aria-label={title}>
      <header>
        <h2>{title}</h2>
        {aside}
      </header>
      {children}
    </section>
  )
}

export function Empty({ icon, title, children }: Parent & { icon: keyof typeof ICONS; title: string }): VNode {
  return (
    <div class="empty">
      <Icon name={icon} />
      <h2>{title}</h2>
      {children}
    </div>
  )
}

export function Figure({ label, bad, children }: Parent & { label: string; bad?: boolean }): VNode {
  return (
    <div>
      <dt>{label}</dt>
      <dd class={bad ? 'bad toned' : ''}>{children}</dd>
    </div>
  )
}

/** A text field for the choice `q`. */
export function Filter({ label }: { label: string }): VNode {
  return (
    <input
      type="search"
      aria-label={label}
      placeholder={label}
      spellcheck={false}
      value={route.value.choices['q'] ?? ''}
      onInput={({ currentTarget }) => choose({ ...FIRST_PAGE, q: currentTarget.value })}
    />
  )
}

/** Links that set one choice. The empty value is its default. */
export function Segments({ name, options }: { name: string; options: readonly (readonly [string, string])[] }): VNode {
  const chosen = route.value.choices[name] ?? ''
  return (
    <div class="segments">
      {options.map(([value, label]) => (
        <a href={hrefWith({ ...FIRST_PAGE, [name]: value })} aria-current={value === chosen}>
          {label}
        </a>
      ))}
    </div>
  )
}

/** Shows a choice that holds an actor's id, and removes it on a click. */
export function ChosenActor({ name }: { name: string }): VNode | null {
  const id = route.value.choices[name]
  if (!id) return null
  return (
    <a class="button" title="Remove this filter" href={hrefWith({ ...FIRST_PAGE, [name]: undefined })}>
      <span class="clip">
        {name}: {actors.value.get(id)?.name ?? id.slice(-8)}
      </span>
      <Icon name="close" />
    </a>
  )
}

/** A reference to put on an element, and that element's width in pixels. */
export function useWidth(): [RefObject<HTMLDivElement | null>, number] {
  const ref = useRef<HTMLDivElement>(null)
  const [width, setWidth] = useState(0)
  useLayoutEffect(() => {
    const element = ref.current!
    const observer = new ResizeObserver(() => setWidth(element.clientWidth))
    observer.observe(element)
    setWidth(element.clientWidth)
    return () => observer.disconnect()
  }, [])
  return [ref, width]
}

export function Located({ actor }: { actor: ActorRow }): VNode {
  return (
    <span class="located">
      <ActorLink actor={actor} />
      {actor.parent !== null && <small class="clip">on {actors.value.get(actor.root)?.name}</small>}
    </span>
  )
}
