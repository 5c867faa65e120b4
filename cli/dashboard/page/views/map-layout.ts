import { byName, type Host } from '../../../kit/page/hosts.ts'

/** With more roots, or less width, only the cards below the map show the trees. */
const MAX_HOSTS_WITH_TREES = 6
const MIN_WIDTH_WITH_TREES = 720
/** Pixels beside the ring for a tree. */
export const TREE_WIDTH = 235

export interface Point {
  readonly x: number
  readonly y: number
}

export interface PlacedHost extends Host, Point {
  /** The direction away from the centre, in radians. */
  readonly angle: number
}

export interface MapLayout {
  readonly height: number
  readonly radius: number
  /** Lines of each tree; 0 for no trees. */
  readonly treeRows: number
  /** Names stand below the roots, point away from the centre, or appear only under the pointer. */
  readonly labels: 'below' | 'radial' | 'none'
  readonly hosts: readonly PlacedHost[]
}

/** Places roots on a ring around the point 0,0. */
export function layOut(all: readonly Host[], width: number): MapLayout {
  const { length } = all
  const hasTrees = length <= MAX_HOSTS_WITH_TREES && width >= MIN_WIDTH_WITH_TREES
  const isDense = length > (width >= MIN_WIDTH_WITH_TREES ? 10 : 6)
  const height = Math.max(300, Math.min(width, isDense ? 540 : length > 4 ? 460 : 390))
  const ry = height / 2 - (length > 4 && !isDense ? 72 : 88)
  const rx = Math.max(40, Math.min(width / 2 - (hasTrees ? TREE_WIDTH : 88), isDense ? ry * 1.35 : 320))
  const spacing = (2 * Math.PI * Math.min(rx, ry)) / length
  return {
    height,
    radius: Math.max(2, Math.min(isDense ? 14 : 25, spacing * 0.32)),
    treeRows: !hasTrees ? 0 : length <= 2 ? 13 : length <= 4 ? 6 : 5,
    labels: !isDense ? 'below' : spacing >= 11 ? 'radial' : 'none',
    hosts: placeOnRing(all, rx, ry),
  }
}

/** Places roots by name on an ellipse with these radii. */
export function placeOnRing(all: readonly Host[], rx: number, ry: number): PlacedHost[] {
  const angles = all.map((_, index) => ((2 * index - 1) / all.length - 0.5) * Math.PI)
  const [xs, ys] = [angles.map(Math.cos), angles.map(Math.sin)]
  return all
    .toSorted((a, b) => byName(a.root, b.root))
    .map((host, i) => ({ ...host, angle: angles[i]!, x: rx * stretched(xs, i), y: ry * stretched(ys, i) }))
}

/** Scales a value so that all of them fill -1 to 1. A few roots would otherwise sit off centre. */
function stretched(values: readonly number[], index: number): number {
  const [least, most] = [Math.min(...values), Math.max(...values)]
  return most - least < 0.01 ? 0 : (2 * (values[index]! - least)) / (most - least) - 1
}

/** A curve that bends towards the centre, and the point on it for a label. */
export function curveBetween(a: Point, b: Point): { readonly path: string; readonly label: Point } {
  const bend = { x: (a.x + b.x) * 0.3, y: (a.y + b.y) * 0.3 }
  // Labels of lines that cross in the centre would cover each other.
  const crosses = Math.hypot(bend.x, bend.y) < 10 && a.y !== b.y
  const t = !crosses ? 0.5 : a.y < b.y ? 0.69 : 0.31
  const at = (axis: 'x' | 'y'): number => (1 - t) ** 2 * a[axis] + 2 * t * (1 - t) * bend[axis] + t ** 2 * b[axis]
  return { path: `M${a.x} ${a.y}Q${bend.x} ${bend.y} ${b.x} ${b.y}`, label: { x: at('x'), y: at('y') } }
}

/** Shortens a name in the middle, because names of roots and workers often differ only at the end. */
export function fit(text: string, most: number): string {
  const letters = Array.from(text)
  return letters.length <= most ? text : `${letters.slice(0, most - 5).join('')}…${letters.slice(-4).join('')}`
}
