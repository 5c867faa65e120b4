import { join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { areaLog, logProgress } from '../../node/actor/log.ts'
import { InvalidArgument, RemoteActorError } from '../../node/errors/errors.ts'
import { CancelScope } from '../../node/scopes/cancel-scope.ts'
import { onAbort } from '../../node/scopes/on-abort.ts'
import { moduleName } from '../../nursery/placement/module-name.ts'
import type { SpawnOrder } from '../../nursery/placement/spawn-protocol.ts'
import type { ActorRuntime } from '../../nursery/runtime/actor-runtime.ts'
import type { PlacementAttempt } from '../../nursery/runtime/feature.ts'
import type { Target } from '../../rpc/caller/target.ts'
import { isOwnFile } from '../../rpc/functions/exposed.ts'
import type { CodeVersion, Platform } from './format/manifest.ts'
import { progressOf, showLeftOut, showUpload } from './progress.ts'
import { Project } from './scan/project.ts'
import { type Shipped, shippedName, type ShippedOrder } from './shipped.ts'
import { treeFolder } from './cache/layout.ts'
import { readStoredVersion } from './cache/stored-version.ts'
import { upload } from './transfer/upload.ts'
import { ownVersions } from './user-paths.ts'

/** A version, with what a spawn order says of it. */
interface Sendable extends CodeVersion {
  readonly shipped: ShippedOrder
  /** The name of each entry file on the host. */
  readonly names: readonly string[]
  readonly dataFiles: readonly string[]
  /** Sentences on what stays behind. */
  readonly notes: readonly string[]
}

/** An upload that several starts wait for. It is cancelled when the last of them gives up. */
interface SharedUpload {
  readonly scope: CancelScope
  readonly done: Promise<Sendable>
  waiting: number
}

/** Sends an actor's code to the hosts on which it places actors. */
export class Shipper {
  readonly #runtime: ActorRuntime
  /** The version that this actor runs, if it was shipped itself. */
  readonly #shipped: Shipped | undefined
  /** By host and entry files. */
  readonly #uploads = new Map<string, SharedUpload>()
  #project: Project | undefined

  constructor(runtime: ActorRuntime, shipped: Shipped | undefined) {
    this.#runtime = runtime
    this.#shipped = shipped
  }

  /** Makes sure that the host has the code, and returns the fields of the order that name it. */
  async ship({
    spec,
    host,
    signal,
  }: PlacementAttempt): Promise<Pick<SpawnOrder, 'modules'> & { shipped: ShippedOrder }> {
    signal.throwIfAborted()
    const own = spec.modules.filter(isOwnFile)
    const files = own.map(({ url }) => fileURLToPath(url))
    const { shipped, names } = await this.#join(host, files, signal)
    const modules = spec.modules.map((module) =>
      isOwnFile(module) ? { name: names[own.indexOf(module)]!, namespace: module.namespace } : moduleName(module),
    )
    return { modules, shipped }
  }

  async #join(host: Target, files: readonly string[], signal: AbortSignal): Promise<Sendable> {
    const key = JSON.stringify([host.id, files])
    const shared = this.#uploads.getOrInsertComputed(key, () => {
      const scope = new CancelScope(this.#runtime.scope)
      return { scope, done: scope.run(async () => await this.#upload(host, files)), waiting: 0 }
    })
    shared.waiting++
    const aborted = Promise.withResolvers<never>()
    const unlisten = onAbort([signal], aborted.reject)
    try {
      return await Promise.race([shared.done, aborted.promise])
    } finally {
      unlisten()
      shared.waiting--
      if (shared.waiting === 0) {
        this.#uploads.delete(key)
        shared.scope.cancel('no actor waits for the upload')
        shared.scope.close()
      }
    }
  }

  async #upload(host: Target, entries: readonly string[]): Promise<Sendable> {
    const report = (line: string): void => logProgress('nursery', line)
    const sent = await upload(
      this.#runtime.rpc.portal(host),
      async (platform) => await this.#version(entries, platform),
      progressOf(host.name, report),
    ).catch((error: unknown) => {
      // The placement names the host already. A host's refusal must not read as the fault of the request.
      throw error instanceof RemoteActorError ? new Error((error.cause as Error).message, { cause: error }) : error
    })
    if (sent.files > 0) for (const line of [showUpload(host.name, sent), ...sent.version.notes]) report(line)
    return sent.version
  }

  async #version(entries: readonly string[], platform: Platform): Promise<Sendable> {
    if (this.#shipped !== undefined) return await passOn(this.#shipped, entries)
    if (this.#project === undefined) {
      const project = new Project({ warn: areaLog('nursery').warn })
      this.#project = project
      this.#runtime.atEnd(async () => await project.close())
    }
    const version = await this.#project.version(entries, platform)
    return {
      ...sendable(version),
      shipped: { version: version.id, project: pathToFileURL(join(version.folder, sep)).href, sentWith: ownVersions() },
      names: version.entries.map((path) => shippedName(version.id, path)),
      dataFiles: version.dataFiles,
      notes: showLeftOut(version),
    }
  }
}

/** A shipped actor sends the version that it runs, as it was stored. */
async function passOn({ store, copy, ...shipped }: Shipped, entries: readonly string[]): Promise<Sendable> {
  const version = await readStoredVersion(store, shipped.version)
  const names = entries.map((file) => {
    if (copy !== undefined && file.startsWith(copy + sep)) return nameInCopy(version, relative(copy, file))
    const [tree, ...path] = relative(treeFolder(store, ''), file).split(sep)
    if (version.manifests.some(({ id }) => id === tree)) return shippedName(tree!, path.join('/'))
    throw new InvalidArgument(
      `${file} is not part of the shipped code: name a module that is installed on the hosts by a string, such as 'some-package/worker.js'`,
    )
  })
  return { ...sendable(version), shipped, names, dataFiles: [], notes: [] }
}

function nameInCopy({ manifests }: CodeVersion, file: string): string {
  const path = file.replaceAll(sep, '/')
  const tree = manifests.findLast(({ manifest }) => manifest.files.some((one) => one.path === path))
  if (tree !== undefined) return shippedName(tree.id, path)
  throw new InvalidArgument(`${path} was made on this host, so it cannot be sent to others: build it before you deploy`)
}

function sendable(version: CodeVersion): CodeVersion {
  return { id: version.id, manifests: version.manifests, read: (files) => version.read(files) }
}
