// The mesh as the live stream has described it.
import { batch, computed, signal } from '@preact/signals'
import {
  type ActorDetail,
  type ActorRow,
  type TreeLink,
  type LogRow,
  MAX_PAGE_LOG_LINES,
  type MeshStatus,
  type Reading,
  type Ref,
  type TimelineRow,
  type Update,
} from '../routes/messages.ts'
import { hostOf, hostsOf, type Totals, totalsOf } from './hosts.ts'
import { notify } from './parts/toasts.tsx'
import { route } from './route.ts'

/** Milliseconds that plots cover. */
const PLOT_MS = 5 * 60_000
/** Milliseconds for which a departed root stays on the map. */
const DEPARTED_MS = 20_000
/** The same for a host, which unlike a program is expected back. */
const DEPARTED_HOST_MS = 120_000
/** Departed actors whose names and plots are kept. */
const MAX_DEPARTED = 500

/** The state of the page's connection to the server. `status` is that of the server's to the mesh. */
export const connection = signal<'connecting' | 'open' | 'lost' | 'locked'>('connecting')
export const refusal = signal<string>()
export const status = signal<MeshStatus>({ state: 'connecting' })
export const hello = signal<Update['hello']>()
/** The server's time at the last update from a reachable mesh. */
export const now = signal(0)
export const arbiter = signal<Update['arbiter']>()
export const actors = signal<ReadonlyMap<string, ActorRow>>(new Map())
export const departed = signal<readonly (ActorRow & { readonly goneAt: number })[]>([])
export const links = signal<readonly TreeLink[]>([])
export const events = signal<readonly TimelineRow[]>([])
export const detail = signal<ActorDetail | null>(null)
export const log = signal({ actor: '', lines: [] as readonly LogRow[], dropped: 0 })
/** The latest value of every field. Features read their own fields here. */
export const latest = signal<Partial<Update>>({})
export const trend = signal<readonly (Totals & { readonly at: number })[]>([])
/** The recent readings of each actor, oldest first. */
export const readings: Map<string, readonly Reading[]> = new Map()

export const isLive = computed(() => connection.value === 'open' && status.value.state === 'live')
export const hosts = computed(() => hostsOf([...actors.value.values()]))
export const totals = computed(() => totalsOf([...actors.value.values()]))
/** Roots that have just gone, unless one of the same name has replaced them. An instance goes as a child does. */
export const departedHosts = computed(() => {
  const recent = departed.value.filter((row) => row.parent === null && now.value - row.goneAt < lingerMs(row))
  const byName = new Map(recent.filter((root) => !hostOf(root, actors.value)).map((root) => [root.name, root]))
  for (const { root } of hosts.value) byName.delete(root.name)
  return [...byName.values()].flatMap((root) => hostsOf([root]))
})
/** The actor whose page is open. The address gives its id or its name. */
export const openedId = computed(() => {
  const given = route.value.view === 'actor' ? route.value.choices['id'] : undefined
  if (!given || actors.value.has(given)) return given || undefined
  const isNamed = ({ name }: ActorRow): boolean => name === given
  return ([...actors.value.values()].find(isNamed) ?? departed.value.findLast(isNamed))?.id ?? given
})

function lingerMs({ groups }: ActorRow): number {
  return groups.includes('greenroom:hosts') ? DEPARTED_HOST_MS : DEPARTED_MS
}

/** Names an instance with its host, such as `chat on alpha`. */
export function nameWithHost({ name, id }: Ref): string {
  const actor = actors.value.get(id)
  const host = actor && hostOf(actor, actors.value)
  return host === undefined ? name : `${name} on ${host.name}`
}

export function applyUpdate(update: Update): void {
  batch(() => {
    connection.value = 'open'
    latest.value = { ...latest.value, ...update }
    if (update.hello) hello.value = update.hello
    if (update.status) status.value = update.status
    if (status.value.state === 'live' && !update.hello) now.value = update.now
    if (update.links) links.value = update.links
    if (update.events) events.value = update.events
    if (update.detail !== undefined) detail.value = update.detail
    if (update.arbiter !== undefined) applyArbiter(update.arbiter)
    if (update.actors) applyActors(update.actors)
    if (update.log) applyLog(update.log)
  })
}

function applyArbiter(next: Update['arbiter']): void {
  // The stage tells of an election itself.
  if (next && arbiter.value !== undefined && next.id !== arbiter.value?.id && route.value.view !== 'stage')
    notify(`${nameWithHost(next)} was elected arbiter in term ${next.term}`, 'arbiter')
  arbiter.value = next
}

function applyActors({ reset, set, remove }: NonNullable<Update['actors']>): void {
  const next = new Map(reset ? [] : actors.value)
  for (const id of remove) next.delete(id)
  for (const row of set) {
    next.set(row.id, row)
    if (row.reading && row.silent === undefined) readings.set(row.id, appended(readings.get(row.id) ?? [], row.reading))
  }
  const gone = departed.value.filter(({ id }) => !next.has(id))
  for (const row of actors.value.values())
    if (!next.has(row.id))
      gone.push({ ...row, health: 'gone', tone: 'bad', reading: undefined, silent: undefined, goneAt: now.value })
  for (const { id } of gone.splice(0, gone.length - MAX_DEPARTED)) readings.delete(id)
  departed.value = gone
  actors.value = next
  if (totals.value.measured > 0) trend.value = appended(trend.value, { ...totals.value, at: now.value })
}

function appended<T extends { readonly at: number }>(samples: readonly T[], sample: T): readonly T[] {
  return [...samples.filter(({ at }) => at < sample.at && at > sample.at - PLOT_MS), sample]
}

function applyLog({ actor, reset, lines }: NonNullable<Update['log']>): void {
  const all = [...(reset ? [] : log.value.lines), ...lines]
  const dropped = all.splice(0, all.length - MAX_PAGE_LOG_LINES).length
  log.value = { actor, lines: all, dropped: dropped + (reset ? 0 : log.value.dropped) }
}
