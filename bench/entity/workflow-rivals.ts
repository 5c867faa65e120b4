// The same workflows in DBOS.
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { installTools } from '../../test/support/installed.ts'

/** Runs at once, jobs at once, and starts of jobs in flight. */
export const AT_ONCE = 32
export const RESULT: string = 'x'.repeat(100)

export interface Engine {
  /** Runs one workflow of so many steps to its end. Returns their number. */
  steps(count: number): Promise<number>
  /** Runs one workflow with so many children of one step. Returns the number of their results. */
  children(count: number): Promise<number>
}

type Task<Args extends unknown[], Result> = (...args: Args) => Promise<Result>

interface Dbos {
  setConfig(config: object): void
  launch(): Promise<void>
  shutdown(): Promise<void>
  registerQueue(name: string, options: object): Promise<unknown>
  registerWorkflow<Args extends unknown[], Result>(fn: Task<Args, Result>, config: object): Task<Args, Result>
  runStep<Result>(fn: Task<[], Result>, config: object): Promise<Result>
  startWorkflow<Args extends unknown[], Result>(
    fn: Task<Args, Result>,
    options?: object,
  ): Task<Args, { getResult: Task<[], Result> }>
}

export async function startDbos(url: string): Promise<Engine & AsyncDisposable> {
  const DBOS = await loadDbos()
  const takeSteps = async (count: number): Promise<number> => {
    for (let step = 0; step < count; step++) await DBOS.runStep(async () => RESULT, { name: 'step' })
    return count
  }
  const steps = DBOS.registerWorkflow(takeSteps, { name: 'steps' })
  const startChildren = async (count: number): Promise<number> => {
    const handles = []
    for (let child = 0; child < count; child++) handles.push(await DBOS.startWorkflow(steps)(1))
    const results = []
    for (const handle of handles) results.push(await handle.getResult())
    return results.length
  }
  const children = DBOS.registerWorkflow(startChildren, { name: 'parent' })
  await launchDbos(DBOS, url)
  return {
    steps: async (count) => await steps(count),
    children: async (count) => await children(count),
    [Symbol.asyncDispose]: async () => await DBOS.shutdown(),
  }
}

export async function loadDbos(): Promise<Dbos> {
  return ((await load('@dbos-inc/dbos-sdk', '5.3.0')) as { DBOS: Dbos }).DBOS
}

export async function launchDbos(DBOS: Dbos, url: string): Promise<void> {
  DBOS.setConfig({ name: 'bench', systemDatabaseUrl: url, logLevel: 'error', runAdminServer: false })
  await DBOS.launch()
}

/** Installs a package into a temporary folder, with its peer dependencies, and loads it. */
export async function load(name: string, version: string, ...peers: string[]): Promise<unknown> {
  return createRequire(join(await installTools(`${name}@${version}`, ...peers), 'index.js'))(name)
}
