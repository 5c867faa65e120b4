// Judges what a witness outside the mesh has recorded. All of it is pure.
import type { Tenure } from '../../../support/tenures.ts'

/** The name of the services' singleton. */
export const SINGLETON = 'sweep'
/** The name that services and jobs claim in turns. */
export const CLAIM = 'import'

/** The time from the start of a step to that of the next. */
export interface Period {
  readonly title: string
  readonly from: number
}

/**
 * Describes each broken law, after the title of its period. A name has one holder at a time, and its tokens rise.
 *
 * @param periods earliest first
 * @param tenures one for each run of work, earliest first. A holder is a program's label, `#` and the number of the run.
 */
export function brokenLaws(periods: readonly Period[], tenures: readonly Tenure[]): string[] {
  const faults = tenures.flatMap((next, index) => {
    const earlier = tenures.slice(0, index).filter(({ name }) => name === next.name)
    const texts = earlier
      .filter(({ until }) => until >= next.from)
      .map((other) => `${programOf(next)} began '${next.name}' beside ${programOf(other)}`)
    const higher = earlier.findLast((other) => !isAbove(next, other))
    if (higher !== undefined)
      texts.push(`the token of ${programOf(next)} for '${next.name}' is not above that of ${programOf(higher)}`)
    const { title } = periods.findLast(({ from }) => from <= next.from)!
    return texts.map((text) => `${title}: ${text}`)
  })
  return [...new Set(faults)]
}

/** The longest time between `from` and `until` in which none of the tenures ran. They come earliest first. */
export function longestPause(tenures: readonly Tenure[], from: number, until: number): number {
  let longest = 0
  let workedUntil = from
  for (const tenure of tenures.filter((one) => one.from < until)) {
    longest = Math.max(longest, tenure.from - workedUntil)
    workedUntil = Math.max(workedUntil, tenure.until)
  }
  return Math.max(longest, until - workedUntil)
}

export function programOf({ holder }: Pick<Tenure, 'holder'>): string {
  return holder.split('#')[0]!
}

/** A program may resume its work under the same token. */
function isAbove(next: Tenure, earlier: Tenure): boolean {
  return next.token > earlier.token || (next.token === earlier.token && programOf(next) === programOf(earlier))
}
