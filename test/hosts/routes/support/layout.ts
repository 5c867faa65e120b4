// A network of hosts, and which of them must reach each other. All of it is pure.

/** What lets other hosts dial a host, or keeps them from it. Only `open` and `NAT with a forwarded port` can be dialled. */
export type Access =
  | 'open'
  | 'NAT with a forwarded port'
  | 'no port'
  | 'dropping firewall'
  | 'rejecting firewall'
  | 'dropping NAT'
  | 'rejecting NAT'

export interface Site {
  readonly name: string
  readonly access: Access
  /** Whether its program runs beside `greenroom up`, and so has no port of its own. */
  readonly hasUp: boolean
}

/** Two sites between which no TCP passes. */
export interface BrokenLink {
  readonly ends: readonly [Site, Site]
  readonly packets: 'dropped' | 'rejected'
}

/** The sites that run at one time, and the links that are broken then. */
export interface Layout {
  readonly sites: readonly Site[]
  readonly broken: readonly BrokenLink[]
}

export type SeedForm = 'invitation' | 'host:port' | 'name' | 'multiaddr'

export type Step =
  | { readonly type: 'start'; readonly site: Site; readonly seed?: { readonly site: Site; readonly form: SeedForm } }
  | { readonly type: 'kill' | 'stop'; readonly site: Site }
  | { readonly type: 'cut' | 'heal'; readonly link: BrokenLink }

/** Every pair is checked after each round of steps. */
export interface Scenario {
  readonly sites: readonly Site[]
  readonly rounds: readonly (readonly Step[])[]
}

export const EMPTY: Layout = { sites: [], broken: [] }

export function after({ sites, broken }: Layout, step: Step): Layout {
  if ('link' in step)
    return { sites, broken: step.type === 'cut' ? [...broken, step.link] : broken.filter((link) => link !== step.link) }
  return { sites: step.type === 'start' ? [...sites, step.site] : sites.filter((site) => site !== step.site), broken }
}

function isOpen({ access }: Site): boolean {
  return access === 'open' || access === 'NAT with a forwarded port'
}

export function canDial({ broken }: Layout, from: Site, to: Site): boolean {
  return from !== to && isOpen(to) && !broken.some(({ ends }) => ends.includes(from) && ends.includes(to))
}

export function areNeighbours(layout: Layout, a: Site, b: Site): boolean {
  return canDial(layout, a, b) || canDial(layout, b, a)
}

/** Whether two sites are neighbours, or have a common neighbour. */
export function haveRoute(layout: Layout, a: Site, b: Site): boolean {
  const isBetween = (site: Site): boolean => areNeighbours(layout, a, site) && areNeighbours(layout, site, b)
  return a === b || areNeighbours(layout, a, b) || layout.sites.some(isBetween)
}

export function allHaveRoutes(layout: Layout): boolean {
  return layout.sites.every((a) => layout.sites.every((b) => haveRoute(layout, a, b)))
}

/** Whether gossip can pass from any site to any other, over any number of neighbours. */
export function isOneMesh(layout: Layout): boolean {
  const reached = new Set(layout.sites.slice(0, 1))
  for (const site of reached)
    for (const other of layout.sites) if (areNeighbours(layout, site, other)) reached.add(other)
  return reached.size === layout.sites.length
}

export function describeStep(step: Step): string {
  if ('link' in step) return `${step.type} ${step.link.ends.map(({ name }) => name).join('-')} (${step.link.packets})`
  if (step.type !== 'start') return `${step.type} ${step.site.name}`
  const { name, access, hasUp } = step.site
  const seed = step.seed === undefined ? '' : `, joins ${step.seed.site.name} by ${step.seed.form}`
  return `start ${name} (${access}, ${hasUp ? 'greenroom up' : 'a plain program'}${seed})`
}

export function describeScenario({ rounds }: Scenario): string {
  return rounds.map((steps, index) => `round ${index + 1}:\n  ${steps.map(describeStep).join('\n  ')}`).join('\n')
}
