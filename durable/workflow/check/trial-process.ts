// The process in which `greenroom runs check` loads a program. It imports hardly any of the library, because the program
// brings its own copy. Node prints any error, and the command quotes that.
import { subscribe } from 'node:diagnostics_channel'
import { Server } from 'node:net'
import { pathToFileURL } from 'node:url'
import { inspect } from 'node:util'
import { resolveTypeScriptImports } from '../../../nursery/process/typescript-imports.ts'
import { type OfferedWorkflow, type ReplayedRun, START_CHANNEL, WORKFLOW_CHANNEL } from './trial-channel.ts'

/** A checked program counts as loaded this long after it has tried to listen, or has ended without a workflow that has runs. @limit Internal */
const LATE_IMPORT_MS = 2_000

export interface CheckRequest {
  readonly file: string
  readonly store: string
  /** The URLs of modules from which the store's driver is also resolved. */
  readonly from: readonly string[]
  /** The workflows that are known to have open runs. */
  readonly workflows: readonly string[]
  readonly except: readonly string[]
}

export type CheckEvent =
  | { readonly type: 'loaded'; readonly workflows: readonly string[] }
  | ({ readonly type: 'replayed'; readonly workflow: string } & ReplayedRun)
  | { readonly type: 'checked'; readonly workflow: string }
  | { readonly type: 'done' }

process.once('disconnect', () => process.exit(1))
// A top-level await would make the bundler split the whole library into hundreds of chunks.
process.once('message', (request: CheckRequest) => void check(request).catch(exitWith))

/** The program may have a handler that would swallow an unhandled rejection. */
function exitWith(error: unknown): void {
  process.stderr.write(`${inspect(error)}\n`, () => process.exit(1))
}

async function check({ file, store, from, workflows, except }: CheckRequest): Promise<void> {
  const offered = await loadProgram(file, workflows)
  await report({ type: 'loaded', workflows: [...offered.keys()] })
  for (const workflow of offered.keys().filter((name) => !except.includes(name))) {
    for await (const run of offered.get(workflow)!.replay(store, from))
      await report({ type: 'replayed', workflow, ...run })
    await report({ type: 'checked', workflow })
  }
  await report({ type: 'done' })
}

/** Runs the program up to the point where it would begin to serve. Returns its workflows by name. */
async function loadProgram(file: string, wanted: readonly string[]): Promise<Map<string, OfferedWorkflow>> {
  const offered = new Map<string, OfferedWorkflow>()
  const loaded = Promise.withResolvers<void>()
  // The program may go on in a function that it has not awaited.
  const finishSoon = (): void => {
    const hasAll = offered.size > 0 && wanted.every((name) => offered.has(name))
    setTimeout(loaded.resolve, hasAll ? 0 : LATE_IMPORT_MS)
  }
  subscribe(WORKFLOW_CHANNEL, (message) => {
    const workflow = message as OfferedWorkflow
    offered.set(workflow.name, workflow)
  })
  subscribe(START_CHANNEL, () => setImmediate(loaded.resolve))
  preventListening(finishSoon)
  const url = pathToFileURL(file).href
  resolveTypeScriptImports([url])
  import(url).then(finishSoon, loaded.reject)
  await loaded.promise
  return new Map(offered)
}

/** The program's servers must take no request, and the running release may hold their ports. */
function preventListening(onAttempt: () => void): void {
  Server.prototype.listen = function (this: Server): Server {
    onAttempt()
    return this
  }
}

/** The key tells these messages from any that the program sends. */
async function report(greenroomCheck: CheckEvent): Promise<void> {
  await new Promise((resolve) => process.send!({ greenroomCheck }, resolve))
}
