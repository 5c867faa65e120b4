import { type OperatorAction, type ActorEvent, eventText } from '../../node/actor/actor-events.ts'

/** The first release can print only these acts. */
const FIRST_ACTS: readonly OperatorAction[] = ['cancel', 'kill', 'call', 'logLevel']

/** Sends a later act as the nearest one of the first release, which passes `original` on unread. Other items stay. */
export function encodeAct<Item>(item: Item): Item {
  const event = (item as { event?: ActorEvent } | undefined)?.event
  if (event?.type !== 'act' || FIRST_ACTS.includes(event.act)) return item
  const { act, what } = event
  const nearest = act === 'drain' ? 'cancel' : act === 'fault' && what === 'kill' ? 'kill' : 'call'
  const text = eventText(what === undefined ? act : `${act} (${what})`)
  return { ...item, event: { ...event, act: nearest, what: text, original: { act, what } } }
}

/** Undoes {@link encodeAct} for a received event, before it is validated. */
export function decodeAct(event: Record<string, unknown>): Record<string, unknown> {
  const { act, what } = (event['original'] ?? {}) as Record<string, unknown>
  if (typeof act !== 'string') return event
  const { original: _original, what: _what, ...rest } = event
  return { ...rest, act, ...(what === undefined ? {} : { what }) }
}
