// Judges what the programs of a seeded play have printed.
import { monotonic } from '../../../hosts/support/monotonic.ts'
import type { Fact } from '../fixtures/tally.ts'

/** A time in which something was done to the mesh. `pid` has been frozen, or killed. */
export interface Period {
  readonly from: number
  readonly to: number
  readonly pid?: number
}

type Of<Type> = Extract<Fact, { type: Type }>

/** @param faulty the periods in which calls may fail and state may be lost */
export function brokenLaws(facts: readonly Fact[], faulty: readonly Period[]): string[] {
  const all = <Type extends Fact['type']>(type: Type) => facts.filter((fact): fact is Of<Type> => fact.type === type)
  const answered = new Set(all('answer').map(({ call }) => call))
  const runs = Map.groupBy(all('run'), ({ life }) => life)
  const closes = new Map(all('close').map(({ life, at }) => [life, at]))
  const isFaulty = (at: number) => faulty.some(({ from, to }) => at >= from && at <= to)
  const faults: string[] = []

  for (const [call, { length }] of Map.groupBy(all('run'), (run) => run.call))
    if (length > 1) faults.push(`the call ${call} ran ${length} times`)
  for (const { key, error, at } of all('failure'))
    if (!isFaulty(at)) faults.push(`${key} failed without a fault: ${error}`)

  for (const [key, opens] of Map.groupBy(all('open'), (open) => open.key)) {
    const lives = opens.toSorted((a, b) => a.at - b.at)
    for (const [index, open] of lives.entries()) {
      const ran = runs.get(open.life) ?? []
      if (ran.some(({ count }, at) => count !== open.count + at + 1))
        faults.push(`${key}: calls overlapped in ${open.life}`)
      for (const ofCaller of Map.groupBy(ran, ({ call }) => call.split('.')[0]).values()) {
        const numbers = ofCaller.filter(({ call }) => answered.has(call)).map(({ call }) => Number(call.split('.')[1]))
        if (numbers.some((number, at) => number < numbers[at - 1]!))
          faults.push(`${key}: calls overtook in ${open.life}`)
      }
      const next = lives[index + 1]
      if (next === undefined) continue
      const pair = `${key}: from ${open.life} to ${next.life}`
      const isHalted = faulty.some(
        ({ pid, from, to }) => open.life.startsWith(`${pid}.`) && from < next.at && next.at < to,
      )
      if (!isHalted && !((closes.get(open.life) ?? Infinity) < next.at)) faults.push(`${pair}, it was open twice`)
      if (ran.some(({ call, at }) => at > next.at && answered.has(call)))
        faults.push(`${pair}, the old one answered late`)
      if (next.token < open.token) faults.push(`${pair}, the token fell`)
      const isTold = next.lostAt !== undefined && next.lostAt !== open.lostAt
      if (!isTold && next.count !== open.count + ran.length) faults.push(`${pair}, counts were lost in silence`)
      if (isTold && !isFaulty(next.lostAt! - Date.now() + monotonic()))
        faults.push(`${pair}, it was lost without a fault`)
    }
  }
  return faults
}
