import type { ActorRow, Reading } from '../routes/messages.ts'

export interface TreeRow {
  readonly actor: ActorRow
  readonly depth: number
}

/** A root and its descendants, with the instances of deployed folders that it runs. */
export interface Host {
  readonly root: ActorRow
  /** The roots of its instances. */
  readonly instances: readonly ActorRow[]
  /** The root first, each actor below its parent, and each instance below the root. */
  readonly tree: readonly TreeRow[]
  readonly totals: Totals
}

export interface Totals {
  /** Actors whose rates are known. */
  measured: number
  unhealthy: number
  served: number
  failed: number
  /** Undefined unless a process was measured. Its threads may answer while it is silent. */
  cpu?: number
  rss?: number
}

const collator = new Intl.Collator('en', { numeric: true })

export function byName(a: { name: string }, b: { name: string }): number {
  return collator.compare(a.name, b.name)
}

/** Sorted by name, so that a restarted root or actor keeps its place. */
export function hostsOf(actors: readonly ActorRow[]): Host[] {
  const known = new Map(actors.map((actor) => [actor.id, actor]))
  const children = Map.groupBy(actors, (actor) => (known.get(actor.parent ?? '') ?? hostOf(actor, known))?.id ?? '')
  const below = (id: string): ActorRow[] => children.get(id)?.sort(byName) ?? []
  const walk = (actor: ActorRow, depth: number): TreeRow[] => [
    { actor, depth },
    ...below(actor.id).flatMap((child) => walk(child, depth + 1)),
  ]
  return below('').map((root) => {
    const tree = walk(root, 0)
    const instances = below(root.id).filter(isInstance)
    return { root, instances, tree, totals: totalsOf(tree.map(({ actor }) => actor)) }
  })
}

export function isInstance({ deployedOn }: ActorRow): boolean {
  return deployedOn !== undefined
}

/** The host of an instance, unless it is unknown or gone. */
export function hostOf({ deployedOn }: ActorRow, actors: ReadonlyMap<string, ActorRow>): ActorRow | undefined {
  const host = actors.get(deployedOn ?? '')
  // Any actor can join the group that names a host, and a cycle would hide its actors.
  return host?.parent === null && !isInstance(host) ? host : undefined
}

export function totalsOf(actors: readonly ActorRow[]): Totals {
  const totals: Totals = { measured: 0, unhealthy: 0, served: 0, failed: 0 }
  for (const actor of actors) {
    const { reading } = actor
    if (isUnhealthy(actor)) totals.unhealthy += 1
    if (reading?.served === undefined) continue
    totals.measured += 1
    totals.served += reading.served
    totals.failed += reading.failed ?? 0
    // A thread is included in the figures of its process.
    if (reading.isThread) continue
    totals.cpu = (totals.cpu ?? 0) + reading.cpu
    totals.rss = (totals.rss ?? 0) + reading.rss
  }
  return totals
}

export function isUnhealthy({ tone }: ActorRow): boolean {
  return tone === 'bad' || tone === 'warn'
}

/** The resident memory of a process, or the heap of a thread. */
export function memoryOf(reading: Reading | undefined): number | undefined {
  return reading?.isThread ? reading.heap : reading?.rss
}
