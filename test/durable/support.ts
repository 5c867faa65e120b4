// Kinds for the tests. Actors of a test mesh share this module, so tests can steer the functions through `hooks`.
import { onTestFinished } from 'vitest'
import { currentActor, entity, RemoteActorError, type Self } from '../../index.ts'
import { openTestMesh, type TestActor, type TestMesh } from '../../testing/index.ts'
import { failureOf } from '../support/failure-of.ts'

export interface Box {
  count: number
  value?: unknown
}

const hooks = new Map<string, (self: Self<Box>) => unknown>()

/** Registers code that {@link act} and {@link actNow} run as the entity. Returns its name. */
export function hook(body: (self: Self<Box>) => unknown): string {
  const name = `hook ${hooks.size}`
  hooks.set(name, body)
  return name
}

export function add(self: Self<Box>, amount: number): number {
  self.state.count += amount
  return self.state.count
}
export function read(self: Self<Box>): Box {
  return self.state
}
export function put(self: Self<Box>, value: unknown): void {
  self.state.value = value
}
function where(): string {
  return currentActor().name
}
export async function act(self: Self<Box>, name: string): Promise<unknown> {
  return await hooks.get(name)!(self)
}
export function actNow(self: Self<Box>, name: string): unknown {
  return hooks.get(name)!(self)
}

export const boxes = entity<Box>(
  import.meta,
  'box',
  { add, read, put, where, act, actNow },
  { initial: () => ({ count: 0 }) },
)

export const countOf = async (key: string): Promise<number> => (await boxes.get(key).run(read)).count

/** Runs code as an entity's async function. */
export async function inBox(key: string, body: (self: Self<Box>) => unknown): Promise<unknown> {
  return await boxes.get(key).run(act, hook(body))
}

/** The error that a function threw. */
export async function thrownBy(call: Promise<unknown>): Promise<unknown> {
  const error = await failureOf(call)
  return error instanceof RemoteActorError ? error.cause : new Error('not thrown by a function', { cause: error })
}

/** A mesh with replicas named a, b and so on, which ends with the test. */
export async function meshOf(store: string, count = 2): Promise<{ mesh: TestMesh; replicas: TestActor[] }> {
  const mesh = await openTestMesh({ store, logLevel: 'silent' })
  onTestFinished(async () => await mesh[Symbol.asyncDispose]())
  const replicas = []
  for (const name of 'abcd'.slice(0, count)) replicas.push(await mesh.startActor(name, { modules: [boxes] }))
  return { mesh, replicas }
}

/** A key that the replica of this name serves. */
export async function keyAt(name: string, prefix = 'key'): Promise<string> {
  for (let i = 0; i < 200; i++) if ((await boxes.get(`${prefix} ${i}`).run(where)) === name) return `${prefix} ${i}`
  throw new Error(`${name} serves no key`)
}
