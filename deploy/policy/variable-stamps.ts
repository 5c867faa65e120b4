// When each variable was last set. Two commands that could not see each other's hosts each inherit the variables that
// they do not set. These stamps tell which of two values is the newer one. It is pure.
import type { Variables } from '../records/deployment.ts'
import type { VariableStamps } from './plan.ts'

/** Values together with their age. */
export interface StampedVariables {
  readonly values: Variables
  readonly stamps: VariableStamps
}

/** The stamps after a command has set some variables, or replaced all. */
export function restamp(before: VariableStamps, changed: readonly string[] | 'all', stamp: number): VariableStamps {
  if (changed === 'all') return { all: stamp, names: [] }
  return mergeStamps(before, { all: 0, names: changed.map((name) => [name, stamp]) })
}

/** Whether `other` knows of a change that `own` lacks. A rollout without stamps knows of none, and lacks none. */
export function hasNews(other: VariableStamps | undefined, own: VariableStamps | undefined): boolean {
  if (other === undefined || own === undefined) return false
  const inOwn = stampsByName(own)
  return other.all > own.all || other.names.some(([name, stamp]) => stamp > inOwn(name))
}

/** Each variable as the later command has left it. If both have the same change, `own` counts. */
export function mergeVariables(own: StampedVariables, other: StampedVariables): StampedVariables {
  const [inOwn, inOther] = [stampsByName(own.stamps), stampsByName(other.stamps)]
  const values = [
    ...own.values.filter(([name]) => inOwn(name) >= inOther(name)),
    ...other.values.filter(([name]) => inOwn(name) < inOther(name)),
  ]
  return { values: values.toSorted(byName), stamps: mergeStamps(own.stamps, other.stamps) }
}

/** The names whose values differ, or that only one side has. */
export function changedNames(a: Variables, b: Variables): string[] {
  const [inA, inB] = [new Map(a), new Map(b)]
  return [...new Set([...inA.keys(), ...inB.keys()])].filter((name) => inA.get(name) !== inB.get(name)).toSorted()
}

function mergeStamps(a: VariableStamps, b: VariableStamps): VariableStamps {
  const all = Math.max(a.all, b.all)
  const oldestFirst = [...a.names, ...b.names].filter(([, stamp]) => stamp > all).toSorted(([, x], [, y]) => x - y)
  return { all, names: [...new Map(oldestFirst)].toSorted(byName) }
}

function stampsByName({ all, names }: VariableStamps): (name: string) => number {
  const stamps = new Map(names)
  return (name) => stamps.get(name) ?? all
}

function byName([a]: readonly [string, unknown], [b]: readonly [string, unknown]): number {
  return a < b ? -1 : 1
}
