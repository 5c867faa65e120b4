import { currentScope } from '../../node/scopes/cancel-scope.ts'
import type { Drain } from '../../nursery/runtime/drain.ts'
import { NO_OPTIONS } from '../../rpc/caller/call-options.ts'
import { UNSENDABLE } from '../../rpc/codec/unsupported-values.ts'
import { type Kind, KIND } from '../kind/kind.ts'
import { throughOutages } from '../kind/outages.ts'
import { type Emitted, type RunState, untilEnded } from '../kind/run-state.ts'
import type { WorkflowRun } from '../kind/workflow-types.ts'
import { awaitResult } from './await-result.ts'
import { Handle, loadClient } from './handle.ts'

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

  constructor(kind: Kind, key: string) {
    this.#row = new Handle(kind, key, NO_OPTIONS)
    this.workflow = kind.name
    this.key = key
  }

  get [KIND](): Kind {
    return this.#row[KIND]
  }

  get [UNSENDABLE](): string {
    return "a run's handle (send its key, and call get(key) there)"
  }

  async start(...args: unknown[]): Promise<boolean> {
    return (await this.#row.call('start', args)) as boolean
  }

  async signal(name: string, value?: unknown): Promise<boolean> {
    return (await this.#row.call('signal', [name, value])) as boolean
  }

  async cancel(): Promise<boolean> {
    return (await this.#row.call('cancel', [])) as boolean
  }

  async result(): Promise<unknown> {
    return await awaitResult(this, (signal) => throughOutages(currentScope(), () => this.#row.with({ signal }).watch()))
  }

  async read(): Promise<RunState> {
    return await this.#row.read()
  }

  async *watch(): AsyncGenerator<RunState, void> {
    yield* untilEnded(throughOutages(currentScope(), () => this.#row.watch()))
  }

  async *follow(): AsyncGenerator<Emitted, void> {
    for await (const emitted of follow(this)) if (emitted !== null) yield emitted
  }
}
