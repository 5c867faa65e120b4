import { InvalidArgument } from '../../node/errors/errors.ts'
import { type Checked, showGiven } from '../../node/input/read-options.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { trackCall } from '../../node/scopes/open-work.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { currentUser } from '../../rpc/callee/current-user.ts'
import type { BulkAct } from '../admin/change-runs.ts'
import { checkFilter } from '../kind/check-filter.ts'
import type { EntityRequest } from '../kind/entity-options.ts'
import type { EntityFunction } from '../kind/entity-types.ts'
import type { Flow } from '../kind/flow-types.ts'
import { Kind, KIND } from '../kind/kind.ts'
import type { ReceivedValues, SentValues, SignalSchemas, TypedWorkflow } from '../kind/page-types.ts'
import type { AnyFields, EntityFilter, EntityQuery, FieldValue } from '../kind/query-types.ts'
import type { BulkOptions, BulkReport } from '../kind/retry-options.ts'
import { isQueueKey } from '../kind/run-names.ts'
import { FOLLOW, type RunState, STARTED_STATUSES } from '../kind/run-state.ts'
import { modeOf, readStartOptions } from '../kind/start-options.ts'
import { define, type Definition } from '../kind/workflow-definition.ts'
import type { BulkStarts, RunRequest, RunStartOptions, Workflow, WorkflowOptions } from '../kind/workflow-types.ts'
import { replicaHere } from '../replica/replica-state.ts'
import { packTree, pathOf } from '../store/format.ts'
import { RUN_INDEXES } from '../store/index-use.ts'
import type { Transaction } from '../transaction/transaction.ts'
import { offerToCheck } from '../workflow/check/trial-channel.ts'
import { runForUser, viewChoices } from '../workflow/format/for-users.ts'
import { MESSAGE_NAMES } from '../workflow/format/messages.ts'
import { fieldsWith, lacksArguments, withArguments } from '../workflow/format/run-fields.ts'
import { newRun, type Run, RUN_VERSION } from '../workflow/format/run.ts'
import { fieldsOf, showRun } from '../workflow/format/show-run.ts'
import { checkKindName, exposeKind, handleOf } from './expose-kind.ts'
import { entityClients } from './feature.ts'
import { follow, requestWriters, RunHandle } from './run-handle.ts'
import { StartList } from './start-list.ts'
import type { StartSender } from './start-sender.ts'

const startSenders = new LazyState<StartSender>(async () => (await import('./start-sender.ts')).StartSender)

/**
 * Declares a workflow: an async function whose runs survive crashes and deploys, and whose children cannot outlive it.
 *
 * A run goes on by calling the function again, and giving it the stored results of its operations. So **all effects, clocks
 * and random numbers belong in `flow.step`**. If the function's own text reads the clock or a random value elsewhere,
 * `start` throws `InvalidArgument`. See docs/guides/workflows.md.
 *
 * A workflow cannot take over the name of a kind that has stored keys.
 *
 * @param meta the module's own `import.meta`
 * @param name 1 to 64 letters, digits, `_`, `.` or `-`. It is stored with the runs, and no kind of entity may have it.
 * @throws InvalidArgument if an argument is invalid, or the name is taken
 * @example
 * ```ts
 * export const welcome = workflow(import.meta, 'welcome', async (flow, email: string) => {
 *   await flow.step('greet', ({ id }) => sendMail(email, 'Welcome', id))
 *   await flow.sleep('a day', 86_400_000)
 *   await flow.step('ask', ({ id }) => sendMail(email, 'How is it going?', id))
 * })
 *
 * await run(() => welcome.get('ada').start('ada@example.com'), { modules: [welcome] })
 * ```
 */
// With `unknown[]`, a `by` that names its parameter's type would be checked before `Args` is inferred.
export function workflow<
  // oxlint-disable-next-line typescript/no-explicit-any
  Args extends any[],
  Result,
  Name extends string = string,
  Signals extends SignalSchemas = SignalSchemas,
  Fields extends { readonly [Field in keyof Fields]: FieldValue | undefined } = AnyFields,
>(
  meta: { readonly url: string },
  name: Name,
  fn: (flow: Flow<NoInfer<ReceivedValues<Signals>>>, ...args: Args) => Result,
  options: NoInfer<Omit<WorkflowOptions<Args, Awaited<Result>, Signals, Fields>, 'signals' | 'fields'>> &
    Pick<WorkflowOptions<NoInfer<Args>, unknown, Signals, Fields>, 'signals' | 'fields'> = {},
): Workflow<Args, Awaited<Result>, SentValues<Signals>, string extends keyof Fields ? object : Fields> &
  TypedWorkflow<Name, Args, Awaited<Result>, SentValues<Signals>> {
  checkKindName(meta, name, 'workflow')
  if (typeof fn !== 'function')
    throw new InvalidArgument(`workflow takes a function such as async (flow, input) => {}, got ${showGiven(fn)}`)
  const kind = kindOf(meta, name, define(fn as Definition['fn'], options as WorkflowOptions))
  const { module, list, count, erase } = exposeKind(kind, { [FOLLOW]: servedFollow(kind) })
  offerToCheck(kind)
  const changeMany =
    (act: BulkAct) =>
    (filter: BulkOptions): Promise<BulkReport> => {
      const changing = import('./retry-runs.ts').then((code) => code.changeMany(act, module as Workflow, filter))
      return trackCall(currentScope(), `calling ${act}() of '${name}'`, changing)
    }
  const changePause =
    (act: 'pause' | 'resume') =>
    (...args: unknown[]): Promise<unknown> => {
      const changing = import('./change-pause.ts').then((code) => code.changePause(act, name, args))
      return trackCall(currentScope(), `calling ${act}() of '${name}'`, changing)
    }
  const starts = bulkStarts(kind)
  // The methods are not enumerable, because a module is copied to the actors that serve it.
  return Object.defineProperties(module, {
    [KIND]: { value: kind },
    get: { value: (key: string) => new RunHandle(kind, key) },
    startMany: { value: starts.startMany.bind(starts) },
    with: { value: starts.with.bind(starts) },
    list: { value: (query: EntityQuery = {}) => list(ofStarted('list', query)) },
    count: { value: async (filter: EntityFilter = {}) => await count(ofStarted('count', filter)) },
    erase: { value: erase },
    retry: { value: changeMany('retry') },
    cancel: { value: changeMany('cancel') },
    pause: { value: changePause('pause') },
    resume: { value: changePause('resume') },
  }) as never
}

/** A workflow is a kind of entity, with a row for each run. Only its replicas load the code of its functions. */
function kindOf(meta: Kind['meta'], name: string, definition: Definition): Kind {
  const { allow, view, args: schemas, indexes = [], fieldsVersion, publicFields } = definition
  const fields = definition.fields === undefined ? fieldsOf : fieldsWith(name, definition.fields)
  const functions = MESSAGE_NAMES.map((functionName) => {
    const fn = (self: Transaction, ...args: unknown[]): unknown =>
      replicaHere().runs.apply(kind, self, { name: functionName, args })
    // Every `self` is a Transaction, but kind/ lies below that type.
    return [functionName, fn as EntityFunction<unknown>] as const
  })
  // An `allow` that admits a user to a key does not expect that user to replace its run.
  const allowsRun = (request: EntityRequest<unknown>): boolean =>
    !isQueueKey(request.key) && request.functionName !== 'startWith' && allow!(request as RunRequest)
  const viewOfRun = (state: unknown, user: string): unknown => {
    const shown = runForUser(state as RunState)
    return view === undefined ? shown : view(shown, user)
  }
  const options = {
    initial: newRun,
    fields,
    ...(fieldsVersion !== undefined && { fieldsVersion }),
    indexes: [...RUN_INDEXES, ...indexes],
    publicFields:
      (view ?? publicFields) === undefined
        ? Object.keys(fields(newRun()))
        : ['status', 'startedAt', ...(publicFields ?? [])],
    ...(allow && { allow: allowsRun }),
    view: viewOfRun,
    args: { start: schemas },
  }
  const runRows: Kind['runRows'] = {
    viewChoices: (shown, user, tag) => viewChoices(kind, shown as RunState, user, tag),
    pack: packTree,
    packedInitial: packTree(newRun()),
    version: RUN_VERSION,
    lacksArguments: (state) => definition.fields !== undefined && lacksArguments(state),
    withArguments: async (state, path, store) => await withArguments(state as Run, path, store),
  }
  const kind: Kind = new Kind(meta, name, new Map(functions), options, { workflow: definition, show: showRun, runRows })
  return kind
}

/** Limits a query to started runs. Rows that are still `new` hold only early signals, or a queue. */
function ofStarted<Query extends EntityFilter>(taker: string, query: Query): Query {
  checkFilter(taker, query)
  const started = { in: STARTED_STATUSES }
  const where = { status: started, ...query.where }
  if ('not' in Object(where.status)) where.status = { ...started, ...where.status }
  return { ...query, where }
}

/**
 * Serves `$follow`. The argument is a list if the caller has routed the request. Otherwise, as from the command, this
 * replica acts as the caller.
 */
function servedFollow(kind: Kind): (to: unknown) => AsyncGenerator<unknown, void> {
  return async function* (to) {
    if (Array.isArray(to)) yield* replicaHere().follow(kind, to[0], currentUser(), to[1] === true)
    else yield* follow({ workflow: kind.name, key: handleOf(kind, to).key }, currentRuntime().drain)
  }
}

/** A workflow's `startMany` and `with`. */
function bulkStarts(kind: Kind, options: Checked<RunStartOptions> = {}): BulkStarts {
  return {
    startMany: (...args) =>
      trackCall(currentScope(), `calling startMany() of '${kind.name}'`, startMany(kind, options, args)),
    with: (more) => bulkStarts(kind, { ...options, ...readStartOptions(more, 'workflow.with') }),
  }
}

async function startMany(kind: Kind, options: Checked<RunStartOptions>, [given, extra]: unknown[]): Promise<boolean[]> {
  if (typeof extra === 'object')
    throw new InvalidArgument('startMany takes only one list: for options, call with({ delayMs }).startMany(list)')
  const { transaction, replace = false } = options
  const list = new StartList(kind.name, given, replace)
  const runtime = currentRuntime()
  // An entity's function that forgets to await this must fail, although no start is under way yet.
  const endWait = entityClients.of(runtime)?.beginWait(pathOf(kind.name, '…'))
  try {
    if (transaction === undefined) await (await startSenders.load(runtime)).send(kind, list, modeOf(options))
    else await (await requestWriters.load(runtime)).writeStarts(transaction, kind, list, modeOf(options))
    return list.results() as boolean[]
  } finally {
    endWait?.()
  }
}
