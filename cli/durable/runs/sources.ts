// Chooses where the command reads a workflow's runs: at its replicas if it has any, and else in the store. No other replica
// is asked for them, because it has neither that workflow's grants nor its hidden variables.
import { CommandError } from '../../kit/command-error.ts'
import { type MeshView, openMeshView } from '../../kit/mesh/mesh-view.ts'
import { type MeshCommandOptions, withMeshName } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import { visible } from '../../kit/output/text.ts'
import { storeGroup } from '../../../durable/routing/store-group.ts'
import type { BulkStore } from '../../../durable/store/format.ts'
import { StoredRuns } from '../../../durable/workflow/read/stored-runs.ts'
import { findStoredWorkflows } from '../../../durable/workflow/read/stored-workflows.ts'
import { checkChoice, hasChosenStore, openChosenStore } from '../entities/with-store.ts'
import { entityReplicas } from '../store-faults.ts'
import { noSuchWorkflow, servedWorkflows } from './ask-runs.ts'
import { replicaSource, type RunSource } from './run-source.ts'
import { StoreSource } from './store-source.ts'
import { findWorkflowsIn } from './unserved.ts'

export const NAME_THE_STORE = 'to read runs that no actor serves, name their store with --store or GREENROOM_STORE'

type Options = MeshCommandOptions & { readonly store?: string | undefined }

/** Runs a subcommand that also works while the mesh is not running. Returns the exit code. */
export async function withSources(
  options: Options,
  body: (sources: Sources, output: Output) => Promise<void>,
): Promise<number> {
  return await withMeshName(options, async (mesh, output) => {
    await using meshView = await connect(mesh, options)
    await using sources = new Sources(meshView, options)
    if (options.store !== undefined) await sources.openStore()
    await body(sources, output)
    for (const note of sources.notes) output.note(note)
  })
}

/** Returns undefined if the mesh is not running, and there is a store to read. */
async function connect(mesh: string, options: Options): Promise<MeshView | undefined> {
  try {
    return await openMeshView(mesh)
  } catch (error) {
    if (!(error instanceof CommandError && error.code === 'NOBODY_THERE')) throw error
    if (hasChosenStore(options)) return undefined
    throw new CommandError(error.code, error.exitCode, `${error.message}\n${NAME_THE_STORE}`, error.details)
  }
}

export class Sources implements AsyncDisposable {
  readonly meshView: MeshView | undefined
  /** Escaped. They are printed last, because with `--json` an error must be alone on stderr. */
  readonly notes: Set<string> = new Set()
  readonly #options: Options
  #store: BulkStore | undefined

  constructor(meshView: MeshView | undefined, options: Options) {
    this.meshView = meshView
    this.#options = options
  }

  /** Whether a store is named, or this machine has the mesh's file. */
  get hasStore(): boolean {
    return hasChosenStore(this.#options)
  }

  /** With `--store`, only the replicas of that store count. */
  isServed(workflow: string): boolean {
    const group = this.#options.store === undefined ? undefined : storeGroup(this.#store!.id)
    return entityReplicas(this.meshView?.members() ?? []).some(
      (replica) => replica.kinds.includes(workflow) && (group === undefined || replica.storeGroup === group),
    )
  }

  async servedWorkflows(): Promise<string[]> {
    const served = this.meshView === undefined ? [] : await servedWorkflows(this.meshView)
    return served.filter((workflow) => this.isServed(workflow))
  }

  /** The workflows in the store that no actor serves. @throws StoreFailed */
  async storedWorkflows(): Promise<string[]> {
    return (await findWorkflowsIn(await this.openStore())).filter((workflow) => !this.isServed(workflow))
  }

  /** @throws CommandError `NO_SUCH_WORKFLOW` unless the store has this workflow */
  async requireStored(workflow: string): Promise<void> {
    if (!this.hasStore) throw noSuchWorkflow(workflow, await this.servedWorkflows(), NAME_THE_STORE)
    const store = await this.openStore()
    const stored = await findStoredWorkflows(store)
    if (stored.includes(workflow) || (await new StoredRuns(store, workflow).starts()).size > 0) return
    const known = new Set([...(await this.servedWorkflows()), ...stored])
    throw noSuchWorkflow(workflow, [...known], `the store ${visible(store.location)} has no run of it`)
  }

  /** @throws StoreFailed */
  async of(workflow: string): Promise<RunSource> {
    if (this.isServed(workflow)) return replicaSource(this.meshView!, workflow)
    return new StoreSource(await this.openStore(), workflow, (other) => this.isServed(other))
  }

  /** @throws StoreFailed */
  async openStore(): Promise<BulkStore> {
    if (this.#store !== undefined) return this.#store
    const warnings = this.meshView === undefined ? [] : await checkChoice(this.#options)
    this.#store = await openChosenStore(this.#options)
    const why = this.meshView === undefined ? ' (the mesh cannot be reached)' : ''
    this.notes.add(`store: ${visible(this.#store.location)}${why}`)
    for (const warning of warnings) this.notes.add(`warning: ${visible(warning)}`)
    return this.#store
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#store?.[Symbol.asyncDispose]()
  }
}
