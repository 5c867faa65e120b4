import { createHash, randomInt } from 'node:crypto'
import { GreenroomError } from '../../node/errors/errors.ts'
import type { MeshSurvey } from './chaos-mesh.ts'
import { type Fault, FAULT_KINDS, type FaultKind } from './fault.ts'

/** Latency that a seeded delay adds each way. @limit Internal */
const MAX_PLANNED_DELAY_MS = 500

interface PlanOptions {
  readonly seed: number
  readonly kinds?: readonly FaultKind[] | undefined
  /** The mean time between the end of one fault and the start of the next. */
  readonly pauseMs: number
  readonly maxFaultMs: number
  readonly count: number
  /** The time by which the last fault is over. */
  readonly forMs?: number
}

export function randomSeed(): number {
  return randomInt(1_000_000)
}

/**
 * Draws a schedule. It depends only on the options and the targets' names.
 *
 * @throws GreenroomError `NO_CHAOS_TARGET` if none of the kinds has a target
 */
export function planFaults({ targets }: MeshSurvey, options: PlanOptions): Fault[] {
  const { seed, kinds = FAULT_KINDS, pauseMs, maxFaultMs, count, forMs: totalMs = Infinity } = options
  const choices = FAULT_KINDS.filter((kind) => kinds.includes(kind) && targets[kind].length > 0).map((kind) => ({
    kind,
    names: targets[kind].map(({ name }) => name).sort(),
  }))
  if (choices.length === 0)
    throw new GreenroomError(
      'NO_CHAOS_TARGET',
      `no selected actor can take a fault (${kinds.join(', ')}): check the selection. A kill needs a child actor, or killRoots (--kill-roots); a partition needs two roots that allow chaos`,
    )
  const faults: Fault[] = []
  for (let atMs = 0; faults.length < count && atMs < totalMs;) {
    const bytes = createHash('sha256').update(`${seed}/${faults.length}`).digest()
    let draws = 0
    const below = (limit: number): number => Math.floor((bytes.readUInt32BE(4 * draws++) / 2 ** 32) * limit)
    const { kind, names } = choices[below(choices.length)]!
    const place = below(names.length)
    const target = names[place]!
    const forMs = kind === 'kill' ? 0 : Math.min(1 + below(maxFaultMs), totalMs - atMs)
    const delay = kind === 'delay' ? { delayMs: 1 + below(Math.min(MAX_PLANNED_DELAY_MS, forMs / 2)) } : {}
    faults.push({ atMs, kind, target, index: place - names.indexOf(target), forMs, ...delay })
    atMs += forMs + Math.ceil(pauseMs / 2) + below(pauseMs)
  }
  return faults
}
