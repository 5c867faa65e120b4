import { expect, onTestFinished, vi } from 'vitest'
import { Queue } from '../../../durable/workflow/queue/queue.ts'
import {
  currentSignal,
  type ExposedModule,
  type Flow,
  type RunState,
  sleep,
  workflow,
  type WorkflowOptions,
  type WorkflowRun,
} from '../../../index.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { untilCancelled, currentScope } from '../../../node/scopes/cancel-scope.ts'
import { openTestMesh, type TestActor } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'
import { deadline } from '../../support/headroom.ts'

export const DAY = 86_400_000
export const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

/** Declares a workflow anew, as a deploy does. */
// oxlint-disable-next-line typescript/no-explicit-any
export function declare<Args extends any[], Result>(
  name: string,
  fn: (flow: Flow, ...args: Args) => Result,
  options: NoInfer<WorkflowOptions<Args, Awaited<Result>>> = {},
) {
  return workflow({ url: import.meta.url }, name, fn, options)
}

/**
 * A mesh whose replicas a, b and so on serve these modules. It ends with the test, and must leave nothing behind. Its runs
 * stay in memory through short waits, as in production, unless `replay` is set.
 */
export async function serve(
  modules: ExposedModule[],
  { count = 1, store = 'memory:', drainMs = 0, replay = false } = {},
) {
  const log: string[] = []
  onTestFinished(watchLeftovers())
  onTestFinished(redirectLogs((line) => log.push(line)))
  const mesh = await openTestMesh({ store, replay, logLevel: 'warn' })
  onTestFinished(async () => await mesh[Symbol.asyncDispose]())
  const start = async (name: string) => await mesh.startActor(name, { modules, drainMs })
  const replicas: TestActor[] = []
  for (const name of 'abcd'.slice(0, count)) replicas.push(await start(name))
  return { mesh, replicas, log, start, act: mesh.act.bind(mesh) }
}

/** Switches the audits of queues off in this process for this test, because they would hide a lost hint. */
export function withoutAudits(): void {
  const audit = vi.spyOn(Queue.prototype, 'audit').mockResolvedValue()
  onTestFinished(() => audit.mockRestore())
}

/** Node's options that do the same in a replica's own process. */
export const WITHOUT_AUDITS: readonly string[] = [
  '--import',
  new URL('fixtures/without-audits.ts', import.meta.url).href,
]

/** Waits until a run has a status. Call it as an actor. */
export async function until(run: WorkflowRun, status: RunState['status'], ms?: number): Promise<RunState> {
  const read = async () => {
    const state = await run.read()
    if (state.status !== status) throw new Error(`it is ${JSON.stringify(state)}`)
    return state
  }
  return await eventually(`${run.key} is ${status}`, read, ms)
}

/** The body of a step that ends only by a cancel. */
export async function hang(onCancel: () => unknown = () => {}): Promise<never> {
  currentSignal().addEventListener('abort', onCancel)
  for (;;) await sleep(DAY)
}

/** Holds steps until the test opens it. */
export function gate() {
  const { promise, resolve } = Promise.withResolvers<void>()
  const held = {
    arrived: 0,
    open: resolve,
    async pass() {
      held.arrived++
      await untilCancelled(currentScope(), promise)
    },
    untilArrived: async (count = 1) => await eventually(`${count} steps have begun`, () => held.arrived >= count),
  }
  return held
}

/** Runs a function, and replays it at another replica. Returns what it has given each time. */
export async function runAndReplay<Result>(fn: (flow: Flow) => Promise<Result>, children: ExposedModule[] = []) {
  const results: Result[] = []
  const job = declare('job', async (flow) => {
    results.push(await fn(flow))
    await flow.receive('replay')
  })
  const { act, replicas, start } = await serve([job, ...children])
  const run = job.get('1')
  await act(() => run.start())
  await expect
    .poll(() => act(() => run.read()), { timeout: deadline(15_000) })
    .toMatchObject({ status: 'waiting', waitingFor: { name: 'replay' } })
  await replicas[0]!.leave()
  await start('b')
  await act(() => run.signal('replay'))
  await act(() => until(run, 'done'))
  return results
}
