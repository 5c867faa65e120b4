import type { ActorRecord } from '../../records/record.ts'
import { fnv, mix } from '../registry/digest.ts'

/** The number of monitoring rings. With at most this many other roots, each root monitors all of them. */
export const RINGS = 6
/** The rings in use in a large mesh, where they seldom overlap. Each ring costs a root two links. */
export const LARGE_MESH_RINGS = 4
/** Up to this many other roots, a mesh uses all rings. */
const MAX_OTHERS_OF_ALL_RINGS = 2 * RINGS
/** Maximum successors monitored per ring while few of them answer. */
export const MAX_REACH = 16

interface Position {
  readonly peerId: string
  /** Distance from this root along the ring. */
  readonly distance: number
}

/**
 * The monitoring topology. Each ring orders all roots by a hash of the ring number and peer id, and each root probes
 * its successor on every ring. So a root has four to six independent monitors in a mesh of any size (the
 * expander of Rapid, Suresh et al., USENIX ATC 2018).
 *
 * Only the two neighbours per ring are stored. All roots are rescanned only when a neighbour leaves, which is `2 *
 * RINGS` of n departures, so the amortised cost of a change is constant.
 */
export class Rings {
  #self = ''
  #own: readonly number[] = []
  #others = 0
  #stale = true
  #reach = 1
  #after: Position[] = []
  #before: Position[] = []
  #successors: readonly string[] = []
  #neighbours: ReadonlySet<string> = new Set()

  /** Other roots that are alive. */
  get others(): number {
    return this.#others
  }

  /** Whether the mesh has more than 13 roots, and so uses only {@link LARGE_MESH_RINGS}. */
  get isLarge(): boolean {
    return this.#others > MAX_OTHERS_OF_ALL_RINGS
  }

  /** Successors monitored per ring; normally one. */
  get reach(): number {
    return this.#reach
  }

  /** Sets the reach, up to {@link MAX_REACH}. */
  watch(reach: number): void {
    const next = Math.min(reach, MAX_REACH)
    if (next === this.#reach) return
    this.#reach = next
    this.#stale = true
  }

  add(peerId: string, self: string): void {
    if (peerId === self) return
    this.#setSelf(self)
    this.#others++
    if (this.#stale || this.#reach > 1 || this.#others <= MAX_OTHERS_OF_ALL_RINGS + 1) this.#stale = true
    else if (this.#place(peerId)) this.#collect()
  }

  remove(peerId: string, self: string): void {
    if (peerId === self) return
    this.#others--
    if (this.#neighbours.has(peerId) || !this.isLarge) this.#stale = true
  }

  /** The roots that this root monitors. `roots` lists all live roots and is called only for a rescan. */
  successors(roots: () => Iterable<ActorRecord>): readonly string[] {
    this.#refresh(roots)
    return this.#successors
  }

  /** The roots that this root monitors or is monitored by. */
  neighbours(roots: () => Iterable<ActorRecord>): ReadonlySet<string> {
    this.#refresh(roots)
    return this.#neighbours
  }

  /** The first ring on which this root monitors another, counted from 0, or the number of rings if there is none. */
  ringOf(peerId: string, roots: () => Iterable<ActorRecord>): number {
    this.#refresh(roots)
    const ring = this.#after.findIndex((after) => after.peerId === peerId)
    return ring === -1 ? this.#after.length : ring
  }

  #setSelf(self: string): void {
    if (this.#self === self) return
    this.#self = self
    this.#own = positionsOf(self)
  }

  #refresh(roots: () => Iterable<ActorRecord>): void {
    if (!this.#stale) return
    this.#stale = false
    this.#after = []
    this.#before = []
    if (this.#others > RINGS) {
      const others: string[] = []
      for (const { peerId } of roots())
        if (peerId !== this.#self) {
          this.#place(peerId)
          others.push(peerId)
        }
      this.#collect(this.#reach === 1 ? [] : this.#further(others))
      return
    }
    const all: string[] = []
    for (const { peerId } of roots()) if (peerId !== this.#self) all.push(peerId)
    this.#successors = all
    this.#neighbours = new Set(all)
  }

  /** Makes a root a neighbour on each ring where it is closer. Returns whether it was on any. */
  #place(peerId: string): boolean {
    const seed = fnv(peerId)
    const rings = this.isLarge ? LARGE_MESH_RINGS : RINGS
    let closer = false
    for (let ring = 0; ring < rings; ring++) {
      const away = (positionOn(ring, seed) - (this.#own[ring] ?? 0)) >>> 0
      const place: Position = { peerId, distance: away === 0 && peerId < this.#self ? 2 ** 32 : away }
      const after = this.#after[ring]
      const before = this.#before[ring]
      if (after === undefined || isNearer(place, after)) {
        this.#after[ring] = place
        closer = true
      }
      if (before === undefined || isNearer(before, place)) {
        this.#before[ring] = place
        closer = true
      }
    }
    return closer
  }

  /** All successors within the reach. */
  #further(others: readonly string[]): string[] {
    const places = others.map((peerId) => ({ peerId, seed: fnv(peerId) }))
    return this.#own.flatMap((own, ring) =>
      places
        .map(({ peerId, seed }) => ({ peerId, distance: (positionOn(ring, seed) - own) >>> 0 }))
        .toSorted((a, b) => (isNearer(a, b) ? -1 : 1))
        .slice(0, this.#reach)
        .map(({ peerId }) => peerId),
    )
  }

  #collect(further: readonly string[] = []): void {
    this.#successors = [...new Set([...this.#after.map(({ peerId }) => peerId), ...further])]
    this.#neighbours = new Set([...this.#successors, ...this.#before.map(({ peerId }) => peerId)])
  }
}

function isNearer(a: Position, b: Position): boolean {
  return a.distance < b.distance || (a.distance === b.distance && a.peerId < b.peerId)
}

function positionsOf(peerId: string): number[] {
  const seed = fnv(peerId)
  return Array.from({ length: RINGS }, (_, ring) => positionOn(ring, seed))
}

// Similar seeds must map to distant positions.
function positionOn(ring: number, seed: number): number {
  return mix(Math.imul(seed ^ Math.imul(ring + 1, 0x9e3779b1), 0x85ebca6b)) >>> 0
}
