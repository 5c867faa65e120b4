// A declared workflow: its function and its checked options.
import { hash } from 'node:crypto'
import { aboutRequest } from '../../node/errors/error-source.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as option from '../../node/input/option-types.ts'
import { type OptionType, type OptionTypes, readOptions, showGiven } from '../../node/input/read-options.ts'
import { type Schemas, schemasType, schemaType } from '../../rpc/functions/check-arguments.ts'
import type { StandardSchema } from '../../rpc/functions/standard-schema.ts'
import type { Flow } from './flow-types.ts'
import { count, FIELD_TYPES } from './option-types.ts'
import { MAX_DELAY_MS } from './protocol.ts'
import { checkName } from './run-names.ts'
import type { WorkflowChanges, WorkflowLimits, WorkflowOptions, WorkflowTotals } from './workflow-types.ts'

/** The default `keepMs`. @limit Option */
const KEEP_MS = 7 * 24 * 60 * 60 * 1_000
/** The largest `limits.atOnce`, and its default. @limit Option */
export const MAX_SLOTS = 10_000
/** The default `limits.perReplica`. @limit Option */
const RUNS_PER_REPLICA = 1_000

/** The checked form of a workflow's `changes`. */
interface CodeChanges {
  readonly added: ReadonlyMap<string, unknown>
  readonly removed: ReadonlySet<string>
  /** By the present name of each renamed operation, the oldest first. */
  readonly formerNames: ReadonlyMap<string, readonly string[]>
  /** All names that have left the code. */
  readonly oldNames: readonly string[]
}

const RENAMED: OptionType<Record<string, string>> = (given, path) => {
  if (Array.isArray(given)) throw new InvalidArgument(`${path} is no list: write { oldName: 'newName' }`)
  const pairs = Object.entries(option.record(given, path)!)
  return Object.fromEntries(pairs.map(([old, name]) => [old, checkName(name, `the new name in ${path}.${old}`)]))
}

const CHANGES = option.nested<WorkflowChanges>({
  added: option.record,
  removed: option.list(option.string()),
  renamed: RENAMED,
})

export interface Definition extends Omit<WorkflowOptions, 'keepMs' | 'changes'>, CodeChanges {
  readonly fn: (flow: Flow, ...args: unknown[]) => unknown
  readonly keepMs: number
  readonly perReplica: number
  /** A hash of the texts of `limits.by` and `limits.priority`, if it has either. */
  readonly placementCode: string | undefined
}

const TOTALS: OptionTypes<WorkflowTotals> = {
  atOnce: option.integer(1, MAX_SLOTS),
  perMinute: count('a whole number from 1'),
  perSecond: count('a whole number from 1'),
}
const LIMITS = option.nested<WorkflowLimits>({
  ...TOTALS,
  by: option.synchronous("read the tenant from the run's arguments"),
  total: option.nested(TOTALS),
  perReplica: option.integer(1, MAX_SLOTS),
  priority: option.synchronous("compute it from the run's arguments"),
})
const SIGNALS: OptionType<Record<string, StandardSchema>> = (given, path) => {
  const named = Object.entries(option.record(given, path)!)
  return Object.fromEntries(named.map(([name, schema]) => [name, schemaType(schema, `${path}.${name}`)]))
}
const UNCHECKED: StandardSchema = { '~standard': { version: 1, validate: (value) => ({ value }) } }

/** A kind, as far as this file needs it. */
interface Declared {
  readonly name: string
  readonly workflow: Definition | undefined
}

/** Milliseconds up to 100 years, or `Infinity`. */
export const longDelay: OptionType<number> = (given, path) =>
  given === Infinity ? given : option.milliseconds(0, MAX_DELAY_MS)(given, path)

/** @throws InvalidArgument */
export function define(fn: Definition['fn'], given: WorkflowOptions): Definition {
  const forUsers = option.synchronous('decide on the key, the state and the arguments, or in authenticate')
  const options = readOptions<WorkflowOptions>('workflow', given, {
    args: schemasType,
    signals: SIGNALS,
    fields: option.synchronous('compute them from the arguments and the shown value'),
    ...FIELD_TYPES,
    publicFields: option.list(option.string()),
    limits: LIMITS,
    changes: CHANGES,
    keepMs: longDelay,
    allow: forUsers,
    view: forUsers,
  })
  const { limits, keepMs = KEEP_MS, changes } = options
  if (limits !== undefined) checkLimits(limits)
  return { ...options, fn, keepMs, ...changesOf(changes), ...queueSettingsOf(limits) }
}

function checkLimits({ total, ...others }: WorkflowLimits): void {
  if ([...Object.values(others), ...Object.values(total ?? {})].some((value) => typeof value === 'number')) return
  throw new InvalidArgument(
    "limits needs 'atOnce', 'perMinute', 'perSecond', 'total' or 'perReplica', as in { atOnce: 3 }",
  )
}

function queueSettingsOf(limits: WorkflowLimits = {}): Pick<Definition, 'perReplica' | 'placementCode'> {
  const { by, priority, atOnce = 0, total, perReplica } = limits
  return {
    perReplica: perReplica ?? Math.max(RUNS_PER_REPLICA, atOnce, total?.atOnce ?? 0),
    placementCode: (by ?? priority) && hash('sha256', `${String(by)} ${String(priority)}`, 'base64url').slice(0, 8),
  }
}

/** Returns an error's text if the workflow lists its signals, and this signal is not among them. */
export function describeUnknownSignal({ name, workflow }: Declared, signal: unknown): string | undefined {
  const signals = workflow?.signals
  if (signals === undefined || (typeof signal === 'string' && Object.hasOwn(signals, signal))) return undefined
  return `'${name}' has no signal ${showGiven(signal)}: use one of ${Object.keys(signals).join(', ')}, or add it to 'signals'`
}

/** The schemas of the arguments of `signal`, if the kind is a workflow that lists its signals. @throws InvalidArgument */
export function signalSchemas(kind: Declared, signal: unknown): Schemas | undefined {
  const problem = describeUnknownSignal(kind, signal)
  if (problem !== undefined) throw aboutRequest(new InvalidArgument(problem))
  const schema = kind.workflow?.signals?.[signal as string]
  return schema && [UNCHECKED, schema]
}

/** @throws InvalidArgument */
function changesOf({ added = {}, removed = [], renamed = {} }: WorkflowChanges = {}): CodeChanges {
  const chains = Object.keys(renamed).map((old) => chainFrom(old, renamed))
  const values = new Map(Object.entries(added))
  const gone = new Set(removed)
  const formerNames = new Map<string, string[]>()
  for (const chain of chains.toSorted((a, b) => b.length - a.length)) {
    const [old, name] = [chain[0]!, chain.at(-1)!]
    if (removed.includes(old))
      throw new InvalidArgument(`changes has '${old}' both as renamed and as removed: keep only one of them`)
    formerNames.getOrInsert(name, []).push(old)
    // Old runs go on using the old name.
    if (values.has(name)) values.set(old, values.get(name))
    if (gone.has(name)) gone.add(old)
  }
  return { added: values, removed: gone, formerNames, oldNames: [...removed, ...Object.keys(renamed)] }
}

/** An operation's old name, followed by each later name. */
function chainFrom(old: string, renamed: Readonly<Record<string, string>>): string[] {
  const chain = [old]
  while (Object.hasOwn(renamed, chain.at(-1)!)) {
    const name = renamed[chain.at(-1)!]!
    if (chain.includes(name))
      throw new InvalidArgument(
        `changes.renamed leads from '${name}' back to itself: list only old names, each with a name that is in the code now`,
      )
    chain.push(name)
  }
  return chain
}
