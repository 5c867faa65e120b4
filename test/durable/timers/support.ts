import { onTestFinished, vi } from 'vitest'
import { replicaState } from '../../../durable/replica/replica-state.ts'
import { entity, type EntityFunction, type EntityKind, type EntityOptions, type Self } from '../../../index.ts'
import { type EntityStats, readVitals } from '../../../observe.ts'
import type { Store } from '../../../store.ts'
import { redirectLogs } from '../../../node/actor/log.ts'
import { currentRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { type FakeClock, fakeClock, openTestMesh, type TestActor } from '../../../testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { watchLeftovers } from '../../support/expect-nothing-left.ts'

export type Notes = Self<unknown[]>
type Options = Partial<EntityOptions<unknown[]>>

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i)

export function note(self: Notes, value: unknown): void {
  self.state.push(value)
}

const bodies: ((self: Notes) => unknown)[] = []
const perform = (self: Notes, index: number): unknown => bodies[index]!(self)

/** Declares the kind anew, as a deploy does. Its state is a list of notes. */
export function declareJobs(
  functions: Record<string, EntityFunction<unknown[]>>,
  options: Options = {},
): EntityKind<unknown[]> {
  return entity<unknown[]>(
    { url: import.meta.url },
    'job',
    { note, perform, ...functions },
    { initial: () => [], ...options },
  )
}

/** A mesh whose replicas a, b and so on serve a kind. It ends with the test, and must leave nothing behind. */
export async function serve(jobs: EntityKind<unknown[]>, count = 1, store = 'memory:') {
  const log: string[] = []
  onTestFinished(watchLeftovers())
  onTestFinished(redirectLogs((line) => log.push(line)))
  const mesh = await openTestMesh({ store, logLevel: 'warn' })
  onTestFinished(async () => await mesh[Symbol.asyncDispose]())
  const replicas: TestActor[] = []
  for (const name of 'abcd'.slice(0, count)) replicas.push(await mesh.startActor(name, { modules: [jobs] }))
  const notesOf = async (key: string) => await mesh.act(() => jobs.get(key).read())
  return {
    mesh,
    replicas,
    log,
    notesOf,
    /** Runs code as a function of this key. */
    inJob: async (key: string, body: (self: Notes) => unknown) =>
      await mesh.act(() => jobs.get(key).run(perform, bodies.push(body) - 1)),
    untilNotes: async (key: string, length: number, ms?: number) => {
      await eventually(`${key} has ${length} notes`, async () => (await notesOf(key)).length >= length, ms)
      return await notesOf(key)
    },
  }
}

export async function statsOf(replica: TestActor): Promise<EntityStats> {
  return (await replica.act(() => readVitals())).entities![0]!
}

export async function storeOf(replica: TestActor): Promise<Store> {
  return await replica.act(() => replicaState.of(currentRuntime())!.store)
}

/** A fake clock that begins at this time. */
export function clockAt(time: string): FakeClock {
  using _ = vi.spyOn(Date, 'now').mockReturnValue(Date.parse(time))
  return fakeClock()
}
