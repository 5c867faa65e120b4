import { signal } from '@preact/signals'
import type { VNode } from 'preact'
import type { ActorRow } from '../../../kit/routes/messages.ts'
import { count } from '../../../kit/page/format.ts'
import { byName, type Host } from '../../../kit/page/hosts.ts'
import { ICONS } from '../../../kit/page/parts/icon.tsx'
import { arbiter, departedHosts, hosts, latest, links } from '../../../kit/page/state.ts'
import { curveBetween, fit, type PlacedHost, placeOnRing } from '../views/map-layout.ts'
import { linksBetween } from '../views/map-links.ts'
import { TravellingHop, useHops } from './hops.tsx'

/** The drawing's size, whose units are pixels on a screen of 1920 by 1080. */
const [WIDTH, HEIGHT] = [1_920, 830]
/** With more roots, each is drawn smaller, and its actors are only counted. */
const MAX_FULL_SIZE = 4
/** With more roots, calls are not drawn, and gossip has no labels. */
const MAX_DETAILED = 8
/** Lines of actors beside a root. */
const MAX_ROWS = 5
const ROW_HEIGHT = 46
/** The font size of a root's name, and the width of its widest usual letters in that size. */
const [NAME_SIZE, NAME_LETTER_WIDTH] = [62, 50]
/** On a narrow screen, the drawing's width, and the height of each pair of roots. */
const [NARROW_WIDTH, PAIR_HEIGHT] = [900, 330]

const narrowScreen = matchMedia('(width < 700px)')
const isNarrow = signal(narrowScreen.matches)
narrowScreen.addEventListener('change', ({ matches }) => {
  isNarrow.value = matches
})

/** Roots, the connections that they report, and the calls and changes that they have counted. */
export function StageMap(): VNode {
  const all = [...hosts.value, ...departedHosts.value]
  const isFullSize = isNarrow.value || all.length <= MAX_FULL_SIZE
  const isDetailed = all.length <= MAX_DETAILED
  const scale = isFullSize ? 1 : Math.min(0.85, 4 / all.length ** 0.67)
  // The ring leaves room for the names, which shrink with the roots.
  const placed = isNarrow.value
    ? placeInPairs(all)
    : placeOnRing(all, Math.min(640, 940 - 520 * scale), 395 - 160 * scale)
  const [width, height] = isNarrow.value
    ? [NARROW_WIDTH, PAIR_HEIGHT * (Math.ceil(all.length / 2) + 0.3)]
    : [WIDTH, HEIGHT]
  const { connections = [], hops: reported = [] } = latest.value.gossip ?? {}
  const hops = useHops(reported, isDetailed)
  const calls = isDetailed ? linksBetween(placed, links.value).filter((link) => link.calls >= 1) : []
  const curve = curvesOf(placed)
  return (
    <svg viewBox={`${-width / 2} ${-height / 2} ${width} ${height}`}>
      <g stroke-width={Math.max(1.5, 9 * scale ** 2)}>
        {connections
          .flatMap(([from, to]) => curve(from, to) ?? [])
          .map(({ path, isSuspect }) => (
            <path class={`connection ${isSuspect ? 'suspect' : ''}`} d={path} />
          ))}
      </g>
      <g>
        {calls
          // The busier direction changes often, and the dots would turn with it.
          .flatMap(({ from, to }) => (from < to ? curve(from, to) : curve(to, from)) ?? [])
          .map(({ path, isSuspect }) => !isSuspect && <path key={path} class="calls" d={path} />)}
      </g>
      <g>
        {hops.flatMap((hop) => {
          const path = curve(hop.from, hop.to)?.path
          return path === undefined ? [] : <TravellingHop key={hop.id} hop={hop} path={path} scale={scale} />
        })}
      </g>
      {placed.map((host) => (
        <Root key={host.root.id} host={host} scale={scale} />
      ))}
    </svg>
  )
}

/** Places roots in two columns, because a ring on a phone leaves no room for their names. */
function placeInPairs(all: readonly Host[]): PlacedHost[] {
  const middle = (Math.ceil(all.length / 2) - 1) / 2
  return all
    .toSorted((a, b) => byName(a.root, b.root))
    .map((host, i) => {
      const side = i % 2 === 1 ? 1 : i === all.length - 1 ? 0 : -1
      return { ...host, angle: 0, x: (side * NARROW_WIDTH) / 4, y: (Math.floor(i / 2) - middle) * PAIR_HEIGHT }
    })
}

interface Curve {
  readonly path: string
  /** Whether one of its ends is suspected to be dead. */
  readonly isSuspect: boolean
}

/** Finds the curve between two live roots. An instance is drawn in its host, so there is none between those. */
function curvesOf(placed: readonly PlacedHost[]): (from: string, to: string) => Curve | undefined {
  const live = placed.filter(({ root }) => root.health !== 'gone')
  const places = new Map(live.flatMap((host) => [host.root, ...host.instances].map(({ id }) => [id, host] as const)))
  return (from, to) => {
    const [a, b] = [places.get(from), places.get(to)]
    if (a === undefined || b === undefined || a === b) return undefined
    return { path: curveBetween(a, b).path, isSuspect: [a, b].some(({ root }) => root.health === 'suspect') }
  }
}

function Root({ host, scale }: { host: PlacedHost; scale: number }): VNode {
  const { root, instances, tree, x, y, angle } = host
  const isGone = root.health === 'gone'
  const hasCrown = !isGone && [root, ...instances].some(({ id }) => id === arbiter.value?.id)
  // Only the mesh's own verdicts colour a root. A slow poll, as just after its return, does not.
  const tone = isGone ? 'bad gone' : root.health === 'suspect' ? 'warn' : hasCrown ? 'arbiter' : 'good'
  const isBeside = scale < 1 && Math.abs(Math.cos(angle)) > 0.3
  const label = isBeside
    ? { x: Math.sign(x) * 100, y: 64 * Math.sin(angle) ** 3, 'text-anchor': x < 0 ? 'end' : 'start' }
    : { y: y < -1 ? -126 : 126, 'text-anchor': 'middle' }
  const listsActors = scale === 1 && !isNarrow.value
  const name = fit(root.name, 14)
  const room = isBeside ? (WIDTH / 2 - Math.abs(x)) / scale - 135 : isNarrow.value ? NARROW_WIDTH / 2 : Infinity
  const nameSize = NAME_SIZE * Math.min(1, room / (NAME_LETTER_WIDTH * name.length))
  return (
    <g class={`node ${tone}`} transform={`translate(${x} ${y}) scale(${scale})`}>
      {listsActors && <Actors actors={tree.slice(1).map(({ actor }) => actor)} side={x < -1 ? -1 : 1} />}
      {hasCrown && <circle class="pulse" r={68} />}
      <circle class="halo" r={84} />
      <circle class="disc" r={68} />
      {listsActors || isGone || hasCrown ? (
        <path
          class="icon"
          d={ICONS[isGone ? 'close' : hasCrown ? 'crown' : 'host']}
          transform="scale(4.6) translate(-8 -8)"
        />
      ) : (
        <text class="count">{count(tree.length)}</text>
      )}
      <text class="caption" style={{ fontSize: `${nameSize}px` }} {...label}>
        {name}
      </text>
    </g>
  )
}

/** Lists a root's actors on its outer side. Those whose names differ only in a final number share a line. */
function Actors({ actors, side }: { actors: readonly ActorRow[]; side: number }): VNode {
  const groups = [...Map.groupBy(actors, ({ name }) => name.replace(/(?<=\p{L})\W?\d+$/u, ''))]
  const shown = groups.length > MAX_ROWS ? groups.slice(0, MAX_ROWS - 1) : groups
  const rows = shown.map(([stem, { length, 0: first }]) =>
    length > 1 ? `${fit(stem, 14)} ×${length}` : fit(first!.name, 17),
  )
  const more = groups.slice(shown.length).flatMap(([, members]) => members).length
  if (more > 0) rows.push(`${count(more)} more`)
  return (
    <>
      {rows.map((text, index) => {
        const y = (index - (rows.length - 1) / 2) * ROW_HEIGHT
        return (
          <g class="member">
            <path d={`M${side * 68} 0C${side * 110} 0 ${side * 100} ${y} ${side * 135} ${y}`} />
            <circle cx={side * 135} cy={y} r={10} />
            <text x={side * 158} y={y} text-anchor={side < 0 ? 'end' : 'start'}>
              {text}
            </text>
          </g>
        )
      })}
    </>
  )
}
