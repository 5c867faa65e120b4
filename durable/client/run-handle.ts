import { InvalidArgument } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { currentRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { Drain } from '../../nursery/runtime/drain.ts'
import { LazyState } from '../../nursery/runtime/runtime-state.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { takeArguments } from '../../rpc/caller/take-arguments.ts'
import { UNSENDABLE } from '../../rpc/codec/unsupported-values.ts'
import { type Kind, KIND } from '../kind/kind.ts'
import { throughOutages } from '../kind/outages.ts'
import type { RunRetryOptions } from '../kind/retry-options.ts'
import { HAS_TRANSACTION, type SqlRequest, START_MODE, type StartMode } from '../kind/run-requests.ts'
import { type Emitted, type RunState, untilEnded } from '../kind/run-state.ts'
import { modeOf, readStartOptions } from '../kind/start-options.ts'
import type { RunStartOptions, WorkflowRun } from '../kind/workflow-types.ts'
import { trackCall } from '../../node/scopes/open-work.ts'
import type { Checked } from '../../node/input/read-options.ts'
import { watcher } from '../../rpc/streams/watcher.ts'
import type { RequestWriter } from './request-writer.ts'
import { awaitResult } from './await-result.ts'
import { Handle, loadClient } from './handle.ts'

export const requestWriters: LazyState<RequestWriter> = new LazyState(
  async () => (await import('./request-writer.ts')).RequestWriter,
)

/** Yields what a run emits. It loads the code for that on first use. */
export async function* follow(
  run: Pick<WorkflowRun, 'workflow' | 'key'>,
  drain?: Drain,
): AsyncGenerator<Emitted | null, void> {
  const [client, { followRun }] = await Promise.all([loadClient(), import('./follow-run.ts')])
  yield* followRun(client.directory.replicasOf(run.workflow), run, drain)
}

export class RunHandle implements WorkflowRun {
  readonly workflow: string
  readonly key: string
  readonly #row: Handle<RunState>
  readonly #options: Checked<RunStartOptions>

  constructor(kind: Kind, key: string, options: Checked<RunStartOptions> = {}) {
    this.#options = options
    this.#row = new Handle(kind, key, NO_OPTIONS)
    this.workflow = kind.name
    this.key = key
  }

  get [KIND](): Kind {
    return this.#row[KIND]
  }

  get [START_MODE](): StartMode | undefined {
    return modeOf(this.#options)
  }

  get [HAS_TRANSACTION](): boolean {
    return this.#options.transaction !== undefined
  }

  get [UNSENDABLE](): string {
    return "a run's handle (send its key, and call get(key) there)"
  }

  async start(...args: unknown[]): Promise<boolean> {
    const mode = this[START_MODE]
    if (this[HAS_TRANSACTION])
      return await takeArguments(args, (values) => this.#request({ type: 'start', args: values, mode }))
    if (mode === undefined) return (await this.#row.call('start', args)) as boolean
    return (await this.#row.call('startWith', [mode, ...args])) as boolean
  }

  with(options: RunStartOptions): RunHandle {
    return new RunHandle(this[KIND], this.key, { ...this.#options, ...readStartOptions(options) })
  }

  async signal(name: string, value?: unknown): Promise<boolean> {
    if (this[HAS_TRANSACTION])
      return await takeArguments([name, value], ([, copy]) => this.#request({ type: 'signal', name, value: copy }))
    return (await this.#row.call('signal', [name, value])) as boolean
  }

  async cancel(): Promise<boolean> {
    if (this[HAS_TRANSACTION]) return await this.#request({ type: 'cancel' })
    return (await this.#row.call('cancel', [])) as boolean
  }

  async retry(options: RunRetryOptions = {}): Promise<boolean> {
    if (this[HAS_TRANSACTION])
      throw new InvalidArgument("a retry cannot join a transaction: call it after the commit, without 'transaction'")
    const retrying = import('./retry-runs.ts').then(({ retryRun }) => retryRun(this, options))
    return await trackCall(currentScope(), `retrying a run of '${this.workflow}'`, retrying)
  }

  async result(): Promise<unknown> {
    return await awaitResult(this, (signal) => throughOutages(currentScope(), () => this.#row.with({ signal }).watch()))
  }

  async read(): Promise<RunState> {
    return await this.#row.read()
  }

  watch(): AsyncGenerator<RunState, void> {
    return watcher(`watching a run of '${this.workflow}'`, this.#watch())
  }

  follow(): AsyncGenerator<Emitted, void> {
    return watcher(`following a run of '${this.workflow}'`, this.#follow())
  }

  async *#watch(): AsyncGenerator<RunState, void> {
    yield* untilEnded(throughOutages(currentScope(), () => this.#row.watch()))
  }

  async *#follow(): AsyncGenerator<Emitted, void> {
    for await (const emitted of follow(this)) if (emitted !== null) yield emitted
  }

  async #request(request: SqlRequest): Promise<true> {
    const writer = await requestWriters.load(currentRuntime())
    await writer.write(this.#options.transaction!, this[KIND], this.key, request)
    return true
  }
}
