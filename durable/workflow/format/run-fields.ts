// A workflow's own `fields`, which are computed from a run's arguments and from what it shows.
import { describeError, InvalidArgument } from '../../../node/errors/errors.ts'
import { decode } from '../../../rpc/codec/codec.ts'
import type { FieldValue } from '../../kind/query-types.ts'
import type { Definition } from '../../kind/workflow-definition.ts'
import type { Store } from '../../store/store.ts'
import { isRun, newRun, type Run } from './run.ts'
import { fieldsOf } from './show-run.ts'

type Fields = Record<string, FieldValue>
type OwnFields = NonNullable<Definition['fields']>

/** Has every property and can be called, so that `fields` gives its names without a run. */
const ANYTHING: unknown = new Proxy(() => {}, {
  apply: () => ANYTHING,
  get(_, name) {
    if (name === Symbol.iterator) return () => Array.from({ length: 32 }, () => ANYTHING).values()
    return name === Symbol.toPrimitive ? () => 0 : ANYTHING
  },
})

/** Returns the function that gives all fields of a row. Without arguments, the workflow's own are null. @throws InvalidArgument */
export function fieldsWith(workflow: string, own: OwnFields): (state: unknown) => Fields {
  const empty = Object.fromEntries(namesOf(workflow, own).map((name) => [name, null]))
  return (state) => {
    const { args, shown } = isRun(state) ? state : newRun()
    const values = args && own({ args: decode(args) as unknown[], shown: shown && decode(shown) })
    return { ...empty, ...values, ...fieldsOf(state) }
  }
}

/** Whether only its journal has a run's arguments, because they are large, or older than the workflow's `fields`. */
export function lacksArguments(state: unknown): state is Run {
  return isRun(state) && state.status !== 'new' && state.args === undefined
}

/** Returns a run with the arguments from its journal. @throws StoreFailed */
export async function withArguments(run: Run, path: string, store: Store): Promise<Run> {
  const { encodeValue, PageMissing, readArguments } = await import('./journal.ts')
  try {
    const args = await readArguments(
      async ({ name }) => (await store.load([{ path, timer: name }]))[0]!.timer,
      path,
      run,
    )
    return args === undefined ? run : { ...run, args: encodeValue(args, 'the arguments') }
  } catch (error) {
    // The run was deleted or has restarted meanwhile, so the store will not take these fields.
    if (error instanceof PageMissing) return run
    throw error
  }
}

function namesOf(workflow: string, own: OwnFields): string[] {
  const names = Object.keys(callWithoutRun(workflow, own) ?? {})
  if (names.length === 0)
    throw new InvalidArgument(
      `'fields' of '${workflow}' must return an object, as in ({ args: [tenant] }) => ({ tenant })`,
    )
  const taken = names.find((name) => Object.hasOwn(fieldsOf(newRun()), name))
  if (taken === undefined) return names
  throw new InvalidArgument(`every run has a field '${taken}' already: give that of '${workflow}' another name`)
}

function callWithoutRun(workflow: string, own: OwnFields): object | undefined {
  let failure: unknown
  for (const run of [
    { args: ANYTHING as unknown[], shown: ANYTHING },
    { args: [], shown: undefined },
  ]) {
    try {
      return own(run)
    } catch (error) {
      failure = error
    }
  }
  throw new InvalidArgument(
    `'fields' of '${workflow}' is called without arguments to learn its names, and has failed (${describeError(failure)}): let it return null for what is missing`,
    { cause: failure },
  )
}
