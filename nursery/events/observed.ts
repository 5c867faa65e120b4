import { type ActorEvent, eventText, MAX_EVENT_TEXT } from '../../node/actor/actor-events.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import { includesName } from '../../node/input/names.ts'
import { LOG_LEVELS, type LogLevel } from '../../node/actor/log.ts'
import type { DiscoveryEvent } from '../../discovery/lookup/events.ts'
import { type LogLine, MAX_LINE_TEXT } from '../../node/actor/log-buffer.ts'
import * as v from '../../node/input/shapes.ts'

/** Selects the events and log lines that an observer receives. */
export interface ObserveFilter {
  readonly events: boolean
  /** Minimum level of log lines, or `silent` for none. */
  readonly level: LogLevel
  /** Names or peer ids of the actors to include. Default: all. */
  readonly actors?: readonly string[]
  /** A narrower list of actors for log lines. Default: `actors`. */
  readonly lineActors?: readonly string[]
}

/** Entries in the `actors` filter. @limit Option */
export const MAX_NAMED_ACTORS = 64

export interface ObserveRequest extends ObserveFilter {
  /** Whether to include descendants. */
  readonly below: boolean
  /** Number of past items to send first, 0 to 1,000. */
  readonly recent: number
  /** Whether to include the actor's discovery events. */
  readonly discovery: boolean
  /** Milliseconds within which the past items are to be sent. Default 1,000. */
  readonly timeoutMs?: number
}

/** An actor event, a log line, a discovery event, a count of dropped items, or a descendant whose past is missing. */
export type Observed =
  | { readonly event: ActorEvent }
  | { readonly line: LogLine }
  | { readonly discovery: DiscoveryEvent }
  | { readonly missed: number }
  | { readonly silent: { readonly actor: ActorRef; readonly why: string } }

/** Filter, size and timeout of a history request. */
export interface RecallBounds extends ObserveFilter {
  /** Maximum number of items. The latest are kept. */
  readonly items: number
  readonly timeoutMs: number
}

/** The answer to one request for past events or log lines. @limit Internal, with MAX_RECALLED_CHARACTERS */
export const MAX_RECALLED_ITEMS = 1_000
export const MAX_RECALLED_CHARACTERS = 1024 * 1024

export function selectsAnything({ events, level }: ObserveFilter): boolean {
  return events || level !== 'silent'
}

/** Returns a filter that passes every item that any of the given filters passes. */
export function unionOf(filters: readonly ObserveFilter[]): ObserveFilter {
  const ranks = filters.map(({ level }) => LOG_LEVELS.indexOf(level))
  const rank = Math.min(LOG_LEVELS.indexOf('silent'), ...ranks)
  const actors = namesOf(filters.map((filter) => filter.actors))
  // Following one actor's log and all actors' events must not make every actor forward its log.
  const lineActors = namesOf(
    filters.filter((filter) => filter.level !== 'silent').map((filter) => filter.lineActors ?? filter.actors),
  )
  return {
    events: filters.some(({ events }) => events),
    level: LOG_LEVELS[rank] ?? 'silent',
    ...(actors === undefined ? {} : { actors }),
    ...(actors === undefined && lineActors !== undefined && lineActors.length > 0 ? { lineActors } : {}),
  }
}

/** Merges name lists. Returns `undefined` (all actors) if a list is missing or there are too many names. */
function namesOf(lists: readonly (readonly string[] | undefined)[]): string[] | undefined {
  const named = new Set(lists.flatMap((list) => list ?? []))
  return named.size > MAX_NAMED_ACTORS || lists.includes(undefined) ? undefined : [...named].sort()
}

const ref = v.matching('an actor', isRef)
const header = v.object({ at: v.number, seq: v.number, actor: ref })
const shortText = v.optional(v.text(0, MAX_EVENT_TEXT))
const actEvent = v.object({ target: ref, why: shortText, what: shortText })
const childEvent = v.object({ child: ref, why: shortText, what: shortText })
const logLine = v.object({ text: v.text(0, MAX_LINE_TEXT), level: v.oneOf(...LOG_LEVELS) })
const discoveryEvent = v.object({ at: v.number })
const silentActor = v.object({ actor: v.map(ref, refOf), why: v.map(v.string, eventText) })
const missedCount = v.integer(1)

/**
 * Validates an item from another process, which may run another version or be malicious. Events and lines keep the
 * fields that are not checked.
 */
export function readObserved(item: unknown): Observed | undefined {
  const { event: sent, line, discovery, missed, silent } = (item ?? {}) as Record<string, unknown>
  if (sent !== undefined && v.fits(header, sent)) {
    const event = decodeAct(sent as Record<string, unknown>) as unknown as ActorEvent
    return v.fits(event.type === 'act' ? actEvent : childEvent, event) ? { event } : undefined
  }
  if (v.fits(header, line)) return v.fits(logLine, line) ? { line: line as LogLine } : undefined
  if (v.fits(discoveryEvent, discovery)) return { discovery: discovery as DiscoveryEvent }
  const unheard = v.tryRead(silentActor, silent)
  if (unheard !== undefined) return { silent: unheard }
  return v.fits(missedCount, missed) ? { missed: missed as number } : undefined
}

/** Copies only the name and id. */
export function refOf({ name, id }: ActorRef): ActorRef {
  return { name, id }
}

export function isRef(value: unknown): value is ActorRef {
  if (typeof value !== 'object' || value === null) return false
  const { name, id } = value as Record<string, unknown>
  return typeof name === 'string' && typeof id === 'string' && name.length + id.length <= MAX_EVENT_TEXT
}

/** Whether an item passes a filter. A `missed` or `silent` item always does, because it may stand for any. */
export function isWanted(item: Observed, { events, level, actors, lineActors = actors }: ObserveFilter): boolean {
  if ('event' in item) return events && (actors === undefined || isAbout(item.event, actors))
  if ('discovery' in item) return actors === undefined || isAboutOne(item.discovery, actors)
  if (!('line' in item)) return true
  const { line } = item
  if (LOG_LEVELS.indexOf(line.level) < LOG_LEVELS.indexOf(level)) return false
  return lineActors === undefined || isOneOf(line.actor, lineActors)
}

function isAbout(event: ActorEvent, actors: readonly string[]): boolean {
  const about = event.type === 'act' ? event.target : event.child
  return isOneOf(event.actor, actors) || isOneOf(about, actors)
}

function isAboutOne(event: DiscoveryEvent, actors: readonly string[]): boolean {
  const about = 'peer' in event ? event.peer : 'actor' in event ? event.actor : undefined
  return about !== undefined && isOneOf(about, actors)
}

function isOneOf({ name, id }: ActorRef, actors: readonly string[]): boolean {
  return includesName(actors, name) || actors.includes(id)
}

/** Returns the latest `count` items, oldest first, after the `silent` items, which are not counted. */
export function latestOf(items: readonly Observed[], count: number): Observed[] {
  const silent = items.filter((item) => 'silent' in item).slice(0, MAX_RECALLED_ITEMS)
  const inOrder = items.filter((item) => !('silent' in item)).sort((a, b) => timeOf(a) - timeOf(b))
  let characters = 0
  let first = inOrder.length
  while (first > 0 && inOrder.length - first < count) {
    characters += sizeOf(inOrder[first - 1]!)
    if (characters > MAX_RECALLED_CHARACTERS) break
    first -= 1
  }
  return [...silent, ...inOrder.slice(first)]
}

/** A unique key for an event or log line; `undefined` for other items. */
export function keyOf(item: Observed): string | undefined {
  if ('event' in item) return `e ${item.event.actor.id} ${item.event.seq}`
  return 'line' in item ? `l ${item.line.actor.id} ${item.line.seq}` : undefined
}

/** Estimates an item's size in characters. */
export function sizeOf(item: Observed): number {
  if ('line' in item) return ITEM_OVERHEAD + item.line.text.length
  if (!('event' in item)) return ITEM_OVERHEAD
  const { event } = item
  return (
    ITEM_OVERHEAD + ('why' in event ? (event.why?.length ?? 0) : 0) + ('what' in event ? (event.what?.length ?? 0) : 0)
  )
}

/** Estimated size of an item without its free text. */
const ITEM_OVERHEAD = 200

export function timeOf(item: Observed): number {
  if ('event' in item) return item.event.at
  if ('discovery' in item) return item.discovery.at
  return 'line' in item ? item.line.at : 0
}

/** The last release sends some acts under the name of another, with the real `{ act, what }` in `original`. */
function decodeAct(event: Record<string, unknown>): Record<string, unknown> {
  const { act, what } = (event['original'] ?? {}) as Record<string, unknown>
  if (typeof act !== 'string') return event
  const { original: _original, what: _what, ...rest } = event
  return { ...rest, act, ...(what === undefined ? {} : { what }) }
}
