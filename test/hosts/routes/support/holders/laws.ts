// Judges what a witness outside the mesh has recorded. All of it is pure.
import type { Tenure } from '../../../support/tenures.ts'
import type { Mode } from './draw.ts'

/** The name of the services' singleton. */
export const SINGLETON = 'sweep'
/** The name that services and jobs claim in turns. */
export const CLAIM = 'import'

/** The time from the start of a step to that of the next. */
export interface Period {
  readonly title: string
  readonly from: number
  /** Whether the step has kept running programs apart. */
  isDivided: boolean
}

export interface LogLine {
  readonly program: string
  readonly text: string
  readonly at: number
}

export interface Evidence {
  readonly mode: Mode
  /** Earliest first, as are the tenures. */
  readonly periods: readonly Period[]
  /** One for each run of the work. A holder is a program's label, `#` and the number of the run. */
  readonly tenures: readonly Tenure[]
  readonly log: readonly LogLine[]
}

/**
 * Describes each broken law, after the title of its period.
 *
 * - Electors guard both names, and `replicas` the singleton. A guarded name has one holder at a time, and rising tokens.
 * - Another name has two holders only while the mesh is divided, and one of the two warns in that period.
 */
export function brokenLaws(evidence: Evidence): string[] {
  const { mode, periods, tenures } = evidence
  const faults = tenures.flatMap((next, index) => {
    const period = periodAt(periods, next.from)
    const earlier = tenures.slice(0, index).filter(({ name }) => name === next.name)
    const isGuarded = mode === 'electors' || (mode === 'replicas' && next.name === SINGLETON)
    const texts = earlier
      .filter(({ until }) => until >= next.from)
      .flatMap((other) => {
        const overlap = `${programOf(next)} began '${next.name}' beside ${programOf(other)}`
        if (isGuarded) return `${overlap}, despite ${mode}`
        if (!period.isDivided) return `${overlap}, in an undivided mesh`
        return hasWarned(evidence, period, [other, next]) ? [] : `${overlap}, and neither warned`
      })
    const higher = isGuarded ? earlier.findLast((other) => !isAbove(next, other)) : undefined
    if (higher !== undefined)
      texts.push(`the token of ${programOf(next)} for '${next.name}' is not above that of ${programOf(higher)}`)
    return texts.map((text) => `${period.title}: ${text}`)
  })
  return [...new Set(faults)]
}

export function programOf({ holder }: Pick<Tenure, 'holder'>): string {
  return holder.split('#')[0]!
}

function periodAt(periods: readonly Period[], at: number): Period {
  return periods.findLast(({ from }) => from <= at)!
}

/** A program may resume its work under the same token. */
function isAbove(next: Tenure, earlier: Tenure): boolean {
  return next.token > earlier.token || (next.token === earlier.token && programOf(next) === programOf(earlier))
}

function hasWarned({ log, periods }: Evidence, period: Period, holders: readonly Tenure[]): boolean {
  return log.some(
    ({ program, text, at }) =>
      periodAt(periods, at) === period &&
      holders.some((one) => programOf(one) === program && text.includes(`'${one.name}'`)) &&
      /WARN.*replicas/.test(text),
  )
}
