import { parseArgs } from 'node:util'
import { settleMs } from '../../test/hosts/support/counted/events.ts'
import { type Step, STEPS } from './steps.ts'
import { type Column, COLUMNS } from './table.ts'

type StepName = keyof typeof STEPS | 'start' | 'slow'

const STEP_NAMES = ['start', ...Object.keys(STEPS), 'slow'] as StepName[]

export interface Options {
  readonly roots: number
  readonly profile: 'lan' | 'wan'
  readonly columns: readonly Column[]
  /** Whether to start the large mesh. Each of `steps` needs it. */
  readonly hasStart: boolean
  readonly steps: readonly Step[]
  readonly hasSlowPublisher: boolean
  /** Milliseconds in which old links close after the start and after the joins. */
  readonly settleMs: number
  /** Milliseconds over which the cost of rest is read, before each step. */
  readonly restMs: number
}

/** @throws Error if an option is invalid */
export function readOptions(): Options {
  const { values } = parseArgs({
    options: {
      roots: { type: 'string', default: '48' },
      profile: { type: 'string', default: 'wan' },
      columns: { type: 'string', default: COLUMNS.join() },
      steps: { type: 'string', default: STEP_NAMES.filter((name) => name !== 'ten').join() },
      settle: { type: 'string' },
      rest: { type: 'string', default: '10' },
    },
  })
  const profile = oneOf('--profile', values.profile, ['lan', 'wan'] as const)
  const names = values.steps.split(',').map((name) => oneOf('--steps', name, STEP_NAMES))
  const steps: Step[] = names.filter((name) => name !== 'start' && name !== 'slow').map((name) => STEPS[name])
  const kills = steps.reduce((sum, step) => sum + (step.kills ?? 0) * (step.times ?? 1), 0)
  return {
    roots: atLeast('--roots', values.roots, kills + 2),
    profile,
    columns: values.columns.split(',').map((name) => oneOf('--columns', name, COLUMNS)),
    hasStart: names.some((name) => name !== 'slow'),
    steps,
    hasSlowPublisher: names.includes('slow'),
    settleMs: values.settle === undefined ? settleMs(profile) : 1_000 * atLeast('--settle', values.settle, 0),
    restMs: 1_000 * atLeast('--rest', values.rest, 1),
  }
}

function oneOf<T extends string>(option: string, given: string, choices: readonly T[]): T {
  const choice = choices.find((name) => name === given)
  if (choice === undefined) throw new Error(`${option} takes ${choices.join(', ')}, got '${given}'`)
  return choice
}

function atLeast(option: string, given: string, least: number): number {
  const number = Number(given)
  if (Number.isSafeInteger(number) && number >= least) return number
  throw new Error(`${option} must be a whole number of at least ${least}, got '${given}'`)
}
