import { entity, type EntityKind, expose, type Self } from '../../index.ts'

export interface Station {
  visits: number
  /** When the last visit ran, in milliseconds of the machine's monotonic clock. */
  at: number
  /** The process that ran it. */
  pid: number
}

export type Line = 'alone' | 'shared'

/** Counts a visit, and sends it on to the keys of `route`, one after another. */
export function visit(self: Self<Station>, line: Line, [next, ...rest]: readonly string[]): void {
  self.state = { visits: self.state.visits + 1, at: Number(process.hrtime.bigint()) / 1e6, pid: process.pid }
  if (next !== undefined) self.send(stations[line].get(next), visit, line, rest)
}

const initial = (): Station => ({ visits: 0, at: 0, pid: 0 })

/** One member serves `alone`, and three serve `shared`. */
export const stations: Readonly<Record<Line, EntityKind<Station>>> = {
  alone: entity(import.meta, 'alone', { visit }, { initial }),
  shared: entity(import.meta, 'shared', { visit }, { initial }),
}

/** Microseconds of CPU time, of all threads. */
export function cpu(): number {
  const { user, system } = process.cpuUsage()
  return user + system
}

export const gauges = expose(import.meta, { cpu }, 'station-gauges')
