import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type Checked, type OptionTypes, readOptions } from '../../node/input/read-options.ts'
import type { Milliseconds } from '../../node/scopes/times.ts'
import type { TestMeshOptions } from '../test-options.ts'

/** What {@link checkWorkflows} can do to a run. */
export type WorkflowFaultKind = 'crash' | 'failure' | 'lost-answer' | 'cancel'

/** Options of {@link checkWorkflows}. */
export interface CheckWorkflowsOptions extends Pick<TestMeshOptions, 'statespace' | 'mesh'> {
  /** The workflows with those of their children, and the entities and modules that they call. */
  readonly modules: NonNullable<TestMeshOptions['modules']>
  /**
   * The URL of a PostgreSQL database, for code that uses `transaction` or `once`. Each play creates a schema of its own there, and
   * drops it. The scenario must empty your own tables. Default: a store in memory, which is several times faster.
   */
  readonly store?: string
  /** The kinds of fault. With an empty list, it only plays the scenario and replays its runs. Default: all four. */
  readonly faults?: readonly WorkflowFaultKind[]
  /** The steps and waits that get faults: `charge` for all of that name, or `charge#2` for a run's second. Default: all. */
  readonly steps?: readonly string[]
  /** Plays nothing but the fault with these words, which an error has given. Default: none. */
  readonly only?: string
  /** Whether a topmost run must return or restart when there is no fault. Turn it off to check a refusal. Default: true. */
  readonly mustSucceed?: boolean
  /** The real milliseconds after which one play counts as hanging. Default: 10,000. */
  readonly timeoutMs?: Milliseconds
  /** The log level of all plays. Default: `error`, but unchanged in the first play, which has no fault or that of `only`. */
  readonly logLevel?: NonNullable<TestMeshOptions['logLevel']>
}

/** For an option that the test mesh checks. */
const passOn = <T>(value: unknown): T => value as T

function postgresUrl(value: unknown, path: string): string {
  if (typeof value === 'string' && /^postgres(ql)?:/.test(value)) return value
  // The value is not shown, because it may hold a password.
  throw new InvalidArgument(`${path} must be a postgres:// URL: leave it out for a store in memory`)
}

const CHECK_OPTIONS: OptionTypes<CheckWorkflowsOptions> = {
  modules: passOn,
  store: postgresUrl,
  statespace: passOn,
  mesh: passOn,
  logLevel: passOn,
  faults: option.list(option.oneOf(['crash', 'failure', 'lost-answer', 'cancel'])),
  steps: option.list(option.string()),
  only: option.string(),
  mustSucceed: option.boolean,
  timeoutMs: option.milliseconds(1),
}

/** @throws InvalidArgument */
export function readCheckOptions(options: CheckWorkflowsOptions, scenario: unknown): Checked<CheckWorkflowsOptions> {
  if (typeof scenario === 'function' && options?.modules !== undefined)
    return readOptions('checkWorkflows', options, CHECK_OPTIONS)
  throw new InvalidArgument(
    'checkWorkflows takes modules and a scenario, as in checkWorkflows({ modules: [order] }, async () => { … })',
  )
}
