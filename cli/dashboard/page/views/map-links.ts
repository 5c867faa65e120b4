import type { ActorRow, TreeLink } from '../../../kit/routes/messages.ts'
import type { Host } from '../../../kit/page/hosts.ts'

/** The traffic between two nodes of the map, with that of their instances. */
export interface HostLink extends TreeLink {
  /** The links between trees that it sums, busiest first. */
  readonly parts: readonly TreeLink[]
}

/** Sums the links of each pair of nodes, busiest first. Traffic within a node has the same id at both ends. */
export function linksBetween(hosts: readonly Host[], links: readonly TreeLink[]): HostLink[] {
  const rootsOf = ({ root, instances }: Host): ActorRow[] => [root, ...instances]
  const nodes = new Map(hosts.flatMap((host) => rootsOf(host).map(({ id }) => [id, host.root.id] as const)))
  const endsOf = ({ from, to }: TreeLink): string[] => [from, to].flatMap((id) => nodes.get(id) ?? [])
  const known = links.filter((link) => endsOf(link).length === 2)
  const pairs = Map.groupBy(known, (link) => endsOf(link).sort().join())
  const sums = Array.from(pairs.values(), (parts): HostLink => {
    const [from, to] = endsOf(parts[0]!)
    const calls = parts.reduce((sum, link) => sum + link.calls, 0)
    return { from: from!, to: to!, calls, bytes: bytesOf(parts), parts }
  })
  return sums.sort((a, b) => b.bytes - a.bytes)
}

export function bytesOf(links: readonly TreeLink[]): number {
  return links.reduce((sum, link) => sum + link.bytes, 0)
}
