import { isGranted } from '../core/leases/claims.ts'
import type { ActorRef } from '../../node/errors/errors.ts'
import { infoOf } from '../records/actor-info.ts'
import { committeeOf } from '../core/election/oldest-roots.ts'
import { explainWait } from '../core/election/explain-wait.ts'
import { holderOf } from '../core/state/machines.ts'
import { seatsOf } from '../core/state/roll.ts'
import type { Digest } from '../core/registry/fact.ts'
import { healthMultiplier } from '../core/swim/health.ts'
import type { OwnClaim } from '../core/state/claim-state.ts'
import type { CoreState } from '../core/state/state.ts'
import { publicTerm } from '../core/state/token.ts'
import { compareAge, compareStrings, type Seniority } from '../core/registry/version.ts'
import type { ActorRecord } from '../records/record.ts'
import {
  type ArbiterSnapshot,
  type ArrivalSnapshot,
  type ClaimSnapshot,
  type DialSnapshot,
  type DiscoverySnapshot,
  type ElectionSnapshot,
  type EndedSnapshot,
  MAX_SNAPSHOT_ENTRIES,
  type MemberSnapshot,
  type SelfSnapshot,
  SNAPSHOT_ENDED,
  type SuspicionSnapshot,
  type LeadershipSnapshot,
} from '../shell/snapshot.ts'

export interface SnapshotRequest {
  readonly mesh: string
  readonly self: ActorRef
  /** On the core's clock. */
  readonly now: number
  /** Milliseconds since 1970. */
  readonly at: number
  readonly limit: number
  readonly after: Seniority | undefined
  readonly arbiterChanges?: readonly LeadershipSnapshot[]
  /** Counters kept outside the core. */
  readonly counters?: Readonly<Record<string, number>>
}

export function readSnapshot(state: CoreState, request: SnapshotRequest): DiscoverySnapshot {
  const { mesh, self, now, at, limit, after } = request
  const { registry, links, dials, lost, liveness } = state
  const { count } = registry.digest
  const page = oldest(registry.actors(), limit, after)
  const last = page.records.at(-1)
  const refOf = (id: string): ActorRef => ({ name: registry.stored(id)?.record.name ?? '', id })
  const lostRoots = lostOf(state, now)
  // One whose port refuses has probably been stopped, which is the cure.
  const tooOld = lostRoots.filter(({ id }) => state.tooOld.has(id) && lost.has(id))
  return {
    at,
    mesh,
    profile: state.profile.name,
    self: selfOf(state, self),
    arbiter: arbiterOf(state, self, refOf),
    election: electionOf(state, now),
    reigns: request.arbiterChanges ?? [],
    digest: showDigest(registry.digest),
    counts: {
      actors: count,
      roots: registry.rootCount,
      hidden: registry.size - count,
      ended: registry.ended,
      suspects: liveness.suspicions.size,
      links: links.size,
      dials: dials.size,
      lost: lost.size,
    },
    members: page.records.map((record) => memberOf(record, state)),
    next: page.more && last !== undefined ? showCursor(last) : null,
    suspicions: firstKeys(liveness.suspicions).map((id) => suspicionOf(state, id, now, refOf)),
    ended: endedOf(state, now, refOf),
    lost: lostRoots,
    ...(tooOld.length > 0 ? { tooOld } : {}),
    links: firstKeys(links).map(refOf),
    arrivals: arrivalsOf(state, now, refOf),
    dials: firstKeys(dials).map((id) => dialOf(state, id, now, refOf)),
    claims: claimsOf(state, refOf),
    counters: { ...state.counters, ...request.counters },
  }
}

type RefOf = (id: string) => ActorRef

function selfOf(state: CoreState, { name, id }: ActorRef): SelfSnapshot {
  const { own, joined, leaving, liveness } = state
  return {
    name,
    id,
    root: own?.record.root ?? id,
    parent: own?.record.parent ?? null,
    incarnation: own?.record.inc ?? 0,
    joined,
    leaving,
    stretch: healthMultiplier(state),
    heard: Math.round(liveness.health.answerRate * 1_000) / 1_000,
  }
}

function arbiterOf({ arbiter }: CoreState, self: ActorRef, refOf: RefOf): ArbiterSnapshot | null {
  if (arbiter === null) return null
  const { peerId, term, inc } = arbiter
  return { ...refOf(peerId), term, incarnation: inc, self: peerId === self.id, provisional: false }
}

function electionOf(state: CoreState, now: number): ElectionSnapshot {
  const { election, quorum, own } = state
  const seats = seatsOf(election.hasCommittee ? committeeOf(state) : election.roll)
  const electors = seats.map(({ id, name, at }) => ({
    name,
    id: holderOf(state, id)?.peerId ?? null,
    address: at[0] ?? null,
  }))
  const isElector = electors.some(({ id }) => id === own?.record.peerId)
  const present = election.candidacy === undefined ? (isElector ? 'elector' : 'none') : 'candidate'
  return {
    mode: quorum === undefined ? 'elastic' : 'quorum',
    term: election.term,
    committee: electors.flatMap(({ name, id }) => (quorum === undefined ? (id ?? []) : name)),
    electors,
    waits:
      own === undefined || own.record.parent !== undefined || state.arbiter !== null
        ? null
        : explainWait({ state, now }),
    role: election.leadership === undefined ? present : 'arbiter',
  }
}

export function memberOf(record: ActorRecord, { links, liveness }: CoreState): MemberSnapshot {
  const { name, id, addresses, modules, tags, groups, version, parent, root } = infoOf(record)
  const { inc, rev, seq, status } = record
  const alive = status === 'leaving' ? 'leaving' : 'up'
  return {
    name,
    id,
    status: liveness.suspicions.has(id) ? 'suspect' : alive,
    root,
    parent: parent ?? null,
    incarnation: inc,
    refutations: rev,
    changes: seq,
    addresses,
    modules,
    tags,
    groups,
    version: version ?? null,
    linked: links.has(id),
  }
}

function suspicionOf({ liveness }: CoreState, id: string, now: number, refOf: RefOf): SuspicionSnapshot {
  const { accusers, since, deadline } = liveness.suspicions.get(id)!
  return {
    accused: refOf(id),
    by: [...accusers].sort(compareStrings).map(refOf),
    forMs: msBetween(now, since),
    inMs: msBetween(deadline, now),
  }
}

function endedOf({ registry }: CoreState, now: number, refOf: RefOf): EndedSnapshot[] {
  const latest = [...registry.ends()].slice(-SNAPSHOT_ENDED).reverse()
  return latest.map(({ peerId, inc, state, by, at }) => ({
    id: peerId,
    incarnation: inc,
    how: state,
    by: refOf(by),
    agoMs: msBetween(now, at),
  }))
}

/** Includes the roots whose ports refuse, because a firewall can refuse too, but none that was seen to exit. */
export function lostOf({ lost, refusing, banned, exitedRoots }: CoreState, now: number): ActorRef[] {
  const all = new Map([...refusing, ...lost])
  return firstKeys(all).flatMap((id) => {
    const { was, until } = all.get(id)!
    if (was === undefined || now >= until || banned.has(id) || exitedRoots.get(id) === was.inc) return []
    return [{ name: was.name, id }]
  })
}

function arrivalsOf({ arrivals }: CoreState, now: number, refOf: RefOf): ArrivalSnapshot[] {
  return arrivals.recent(now).map(({ serial, from, change, record, at }) => ({
    serial,
    from: refOf(from),
    change,
    actor: { name: record.name, id: record.peerId },
    agoMs: msBetween(now, at),
  }))
}

function dialOf({ dials }: CoreState, id: string, now: number, refOf: RefOf): DialSnapshot {
  const { nextAt, isRunning, refusals, failures } = dials.get(id)!
  return { ...refOf(id), inMs: isRunning ? 0 : msBetween(nextAt, now), refusals, failures }
}

function claimsOf({ claims }: CoreState, refOf: RefOf): ClaimSnapshot[] {
  const rows = Map.groupBy(claims.own.values(), ({ set, id }) => set ?? id)
  return [...rows.values()].map((row) => claimOf(row, refOf))
}

/** A set of names is one row, which shows a held name if it has one. */
function claimOf(row: readonly OwnClaim[], refOf: RefOf): ClaimSnapshot {
  const held = row.filter(isGranted)
  const claim = held[0] ?? row[0]!
  return {
    name: claim.set === undefined ? claim.name : `${claim.set} (${held.length} held)`,
    held: isGranted(claim) ? { term: publicTerm(claim.fence!), serial: claim.fence!.serial } : null,
    holder: typeof claim.holder === 'string' ? refOf(claim.holder) : null,
  }
}

/** Returns the oldest actors after a cursor, without sorting the whole mesh. */
function oldest(
  actors: Iterable<ActorRecord>,
  limit: number,
  after: Seniority | undefined,
): { readonly records: readonly ActorRecord[]; readonly more: boolean } {
  const kept: ActorRecord[] = []
  let worst: ActorRecord | undefined
  const cut = (): void => {
    kept.sort(compareAge).splice(limit + 1)
    worst = kept.at(limit)
  }
  for (const record of actors) {
    if (after !== undefined && compareAge(record, after) <= 0) continue
    if (worst !== undefined && compareAge(record, worst) >= 0) continue
    kept.push(record)
    if (kept.length > 2 * (limit + 1)) cut()
  }
  cut()
  return { records: kept.slice(0, limit), more: kept.length > limit }
}

function firstKeys(map: ReadonlyMap<string, unknown>): string[] {
  return [...map.keys()].sort(compareStrings).slice(0, MAX_SNAPSHOT_ENTRIES)
}

function msBetween(later: number, earlier: number): number {
  const ms = Math.max(0, Math.round(later - earlier))
  return Number.isFinite(ms) ? ms : 0
}

function showDigest({ count, sums }: Digest): string {
  return [count, ...sums].map((number) => number.toString(16)).join('-')
}

export function showCursor({ inc, peerId }: Seniority): string {
  return `${inc}.${peerId}`
}
