// What a page learns of a kind or a workflow with `import type`. Pages use these types, so this file imports no code.
import type { StandardSchema } from '../../rpc/functions/standard-schema.ts'

/** A part of the result of `entity`, from which `mesh.entity<typeof rooms>` takes its types. */
export interface TypedKind<Name extends string = string, Functions = unknown, View = unknown> {
  /** Only carries types; never set. */
  readonly '~kind': { readonly name: Name; readonly functions: Functions; readonly view: View }
}

/** A part of the result of `workflow`, from which `mesh.workflow<typeof order>` takes its types. */
export interface TypedWorkflow<
  Name extends string = string,
  Args extends unknown[] = unknown[],
  Result = unknown,
  Signals = unknown,
> {
  /** Only carries types; never set. */
  readonly '~workflow': { readonly name: Name; readonly args: Args; readonly result: Result; readonly signals: Signals }
}

/** The values of signals by name, for a workflow that does not list them. */
// oxlint-disable-next-line typescript/no-explicit-any
export type AnySignals = any

export type SignalSchemas = Readonly<Record<string, StandardSchema>>

/** What a run receives for each signal. */
export type ReceivedValues<Schemas> = string extends keyof Schemas
  ? AnySignals
  : { [Name in keyof Schemas]: Schemas[Name] extends StandardSchema<infer Output> ? Output : never }

/** What a caller sends for each signal. */
export type SentValues<Schemas> = string extends keyof Schemas
  ? AnySignals
  : { [Name in keyof Schemas]: InputOf<Schemas[Name]> }

type InputOf<Schema> = Schema extends { '~standard': { types?: { input: infer Input } | undefined } } ? Input : unknown

/** The value of a signal, which is `unknown` unless the workflow lists its signals. */
export type SignalValue<Signals, Name extends keyof Signals> = unknown extends Signals ? unknown : Signals[Name]

/** The arguments of `signal` after the name. */
export type SignalArguments<Value> = undefined extends Value ? [value?: Value] : [value: Value]
