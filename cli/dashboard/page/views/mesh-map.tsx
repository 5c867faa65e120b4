import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import type { ActorRow, TreeLink } from '../../../kit/routes/messages.ts'
import { bytes, count, plural, rate } from '../../../kit/page/format.ts'
import { type Host, isInstance, type TreeRow } from '../../../kit/page/hosts.ts'
import { Card, useWidth } from '../../../kit/page/parts/basics.tsx'
import { ICONS } from '../../../kit/page/parts/icon.tsx'
import { href } from '../../../kit/page/route.ts'
import { actors, arbiter, departed, departedHosts, hosts, links, nameWithHost } from '../../../kit/page/state.ts'
import { curveBetween, fit, layOut, type MapLayout, type PlacedHost, type Point, TREE_WIDTH } from './map-layout.ts'
import { bytesOf, linksBetween } from './map-links.ts'

const MAX_DRAWN_LINKS = 150
/** Links are labelled and animated only when there are few. */
const MAX_ANIMATED_LINKS = 15
const MAX_LABELLED_LINKS = 8
/** Links between trees that a tooltip lists. */
const MAX_LISTED_LINKS = 8
const ROW_HEIGHT = 26
const LETTER_WIDTH = 7

/** Roots with their trees and instances, and the traffic between them. Pointing at a root shows only its links. */
export function MeshMap(): VNode {
  const [box, width] = useWidth()
  const [pointed, setPointed] = useState<string>()
  const layout = layOut([...hosts.value, ...departedHosts.value], width)
  const places = new Map(layout.hosts.map((host) => [host.root.id, host]))
  const only = places.has(pointed ?? '') ? pointed : undefined
  const chosen = linksBetween(layout.hosts, links.value).filter(({ from, to }) => !only || only === from || only === to)
  const all = chosen.filter(({ from, to }) => from !== to)
  const drawn = all.slice(0, MAX_DRAWN_LINKS).map((link) => {
    const [from, to] = [places.get(link.from)!, places.get(link.to)!]
    return { ...link, ...curveBetween(from, to), title: listLinks(link.parts).join('\n') }
  })
  // A fixed order, because moving an element restarts its animation.
  drawn.sort((a, b) => (a.path < b.path ? -1 : 1))
  const isFew = drawn.length <= MAX_ANIMATED_LINKS
  const traffic = chosen.length === 0 ? 'no traffic' : `${bytes(bytesOf(chosen))}/s`
  const inner = chosen.length === all.length ? '' : `, ${bytes(bytesOf(chosen) - bytesOf(all))}/s of it within hosts`
  const cut = all.length > drawn.length ? `; the busiest ${drawn.length} of ${count(all.length)} links are drawn` : ''
  return (
    <Card
      title="Mesh"
      aside={
        <small>
          {traffic} between roots{inner}
          {cut}
        </small>
      }
    >
      <div class="map" ref={box}>
        <svg height={layout.height} viewBox={`${-width / 2} ${-layout.height / 2} ${width} ${layout.height}`}>
          {drawn.map((link) => (
            <g key={link.from + link.to} class="link">
              <title>{link.title}</title>
              <path d={link.path} stroke-width={1 + (isFew ? 8 : 1.5) * Math.sqrt(link.bytes / all[0]!.bytes)} />
              {isFew && <path class="flow" d={link.path} />}
            </g>
          ))}
          {drawn.length <= MAX_LABELLED_LINKS &&
            width > 500 &&
            drawn.map((link) => <LinkLabel link={link} at={link.label} />)}
          {layout.hosts.map((host) => (
            <g key={host.root.id} transform={`translate(${host.x} ${host.y})`}>
              {layout.treeRows > 0 && <Tree host={host} rows={layout.treeRows} />}
              <HostNode host={host} layout={layout} onPoint={setPointed} />
            </g>
          ))}
        </svg>
      </div>
    </Card>
  )
}

/** Lines for a tooltip, because one curve may stand for several links, and those within a host have none. */
function listLinks(listed: readonly TreeLink[]): string[] {
  const lines = listed
    .slice(0, MAX_LISTED_LINKS)
    .map((link) => `${nameOf(link.from)} and ${nameOf(link.to)}: ${rate(link.calls)} calls/s, ${bytes(link.bytes)}/s`)
  return listed.length > lines.length ? [...lines, `${count(listed.length - lines.length)} more`] : lines
}

function nameOf(id: string): string {
  const root = actors.value.get(id) ?? departed.value.find((one) => one.id === id)
  return root === undefined ? 'a root that is gone' : nameWithHost(root)
}

function isArbiter({ id, tone }: ActorRow): boolean {
  return arbiter.value?.id === id && tone !== 'bad'
}

function LinkLabel({ link, at }: { link: TreeLink; at: Point }): VNode {
  const text = link.calls >= 1 ? `${rate(link.calls)} calls/s` : `${bytes(link.bytes)}/s`
  const width = text.length * 5.6 + 16
  return (
    <g class="label" transform={`translate(${at.x} ${at.y})`}>
      <rect x={-width / 2} y={-10} width={width} height={20} rx={10} />
      <text>{text}</text>
    </g>
  )
}

interface HostNodeProps {
  readonly host: PlacedHost
  readonly layout: MapLayout
  readonly onPoint: (id: string | undefined) => void
}

function HostNode({ host, layout: { radius, labels, treeRows }, onPoint }: HostNodeProps): VNode {
  const { root, instances, totals, angle } = host
  // Without trees, a host wears the crown of its instance.
  const hasCrown = isArbiter(root) || (treeRows === 0 && root.tone !== 'bad' && instances.some(isArbiter))
  const isGone = root.health === 'gone'
  const tone = hasCrown ? 'arbiter' : root.tone !== 'bad' && totals.unhealthy > 0 ? 'warn' : root.tone
  const note = root.tone === 'bad' ? root.health : roleOf(host)
  const isLeft = Math.cos(angle) < 0
  // Names go on the outer side, away from the links.
  const nameY = host.y < -1 ? -radius - 35 : radius + 20
  return (
    <a
      class={`node ${tone} ${isGone ? 'gone' : ''}`}
      href={href('actor', { id: root.id })}
      onMouseEnter={() => onPoint(root.id)}
      onMouseLeave={() => onPoint(undefined)}
      onFocus={() => onPoint(root.id)}
      onBlur={() => onPoint(undefined)}
    >
      <title>{`${root.name}: ${note}`}</title>
      {hasCrown && <circle class="pulse" r={radius} />}
      <circle class="halo" r={radius * 1.28} />
      <circle class="disc" r={radius} />
      {radius >= 10 && (
        <path
          class="icon"
          d={ICONS[isGone ? 'close' : hasCrown ? 'crown' : 'host']}
          transform={`scale(${radius / 17}) translate(-8 -8)`}
        />
      )}
      {labels === 'below' && (
        <>
          <text class="name" y={nameY}>
            {fit(root.name, 16)}
          </text>
          <text class="role" y={nameY + 16}>
            {note}
          </text>
        </>
      )}
      {labels === 'radial' && (
        <text
          class="radial"
          transform={`rotate(${(angle * 180) / Math.PI + (isLeft ? 180 : 0)})`}
          x={(radius + 7) * (isLeft ? -1 : 1)}
          text-anchor={isLeft ? 'end' : 'start'}
        >
          {fit(root.name, 11)}
        </text>
      )}
    </a>
  )
}

function roleOf({ root, instances, tree }: Host): string {
  if (isArbiter(root)) return `arbiter, term ${arbiter.value?.term}`
  const leader = instances.find(isArbiter)
  return leader ? `${fit(leader.name, 16)} is arbiter, term ${arbiter.value?.term}` : plural(tree.length, 'actor')
}

/** Chooses rows in their order, but instances before other actors, so that no large tree crowds one out. */
function chooseRows(rows: readonly TreeRow[], most: number): TreeRow[] {
  const rank = ({ actor }: TreeRow): number => (isArbiter(actor) ? 0 : isInstance(actor) ? 1 : 2)
  const chosen = new Set(rows.toSorted((a, b) => rank(a) - rank(b)).slice(0, most))
  return rows.filter((row) => chosen.has(row))
}

function describeLeaf(actor: ActorRow): string {
  if (!isInstance(actor)) return `${actor.name}: ${actor.health}`
  const own = links.value.filter(({ from, to }) => from === actor.id || to === actor.id)
  return [`${nameWithHost(actor)}: ${actor.health}`, ...listLinks(own)].join('\n')
}

/** A dot for a child, and a box for an instance. */
function Mark({ at: { x, y }, actor }: { at: Point; actor: ActorRow | undefined }): VNode {
  if (actor === undefined || !isInstance(actor)) return <circle cx={x} cy={y} r={4.5} />
  return (
    <g class="instance" transform={`translate(${x} ${y})`}>
      <rect x={-8} y={-8} width={16} height={16} rx={4} />
      <path class="icon" d={ICONS[isArbiter(actor) ? 'crown' : 'instance']} transform="scale(0.7) translate(-8 -8)" />
    </g>
  )
}

/** A root's descendants and instances, fanned out on its outer side. Deeper actors hang below their parents. */
function Tree({ host: { root, tree, x: hostX }, rows }: { host: PlacedHost; rows: number }): VNode {
  const side = hostX < -1 ? -1 : 1
  const shown = chooseRows(tree.slice(1), tree.length - 1 > rows ? rows - 1 : rows)
  const more = tree.length - 1 - shown.length
  const place = (index: number, depth: number): Point => ({
    x: side * (78 + 18 * Math.min(depth, 4)),
    y: (index - (shown.length + Math.sign(more) - 1) / 2) * ROW_HEIGHT,
  })
  const places = new Map(shown.map(({ actor, depth }, index) => [actor.id, place(index, depth)]))
  const twig = ({ x, y }: Point, parent?: Point): VNode => (
    <path
      class="twig"
      d={
        parent
          ? `M${parent.x} ${parent.y + 5}V${y - 8}q0 8 ${side * 8} 8H${x}`
          : `M${side * 25} 0C${x * 0.75} 0 ${x * 0.6} ${y} ${x} ${y}`
      }
    />
  )
  const leaf = ({ x, y }: Point, text: string, actor?: ActorRow): VNode => (
    <>
      <Mark at={{ x, y }} actor={actor} />
      <text x={x + side * 12} y={y} text-anchor={side < 0 ? 'end' : 'start'}>
        {fit(text, Math.floor((TREE_WIDTH - 16 - Math.abs(x)) / LETTER_WIDTH))}
      </text>
    </>
  )
  return (
    <>
      {shown.map(({ actor }) => twig(places.get(actor.id)!, places.get(actor.parent ?? '')))}
      {shown.map(({ actor }) => (
        <a
          key={actor.id}
          class={`leaf ${isArbiter(actor) ? 'arbiter' : actor.tone}`}
          href={href('actor', { id: actor.id })}
          data-actor={actor.id}
        >
          <title>{describeLeaf(actor)}</title>
          {leaf(places.get(actor.id)!, actor.name, actor)}
        </a>
      ))}
      {more > 0 && (
        <a class="leaf dim" href={href('actors', { host: root.id })}>
          {twig(place(shown.length, 1))}
          {leaf(place(shown.length, 1), `${count(more)} more`)}
        </a>
      )}
    </>
  )
}
