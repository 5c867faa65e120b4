import { createHmac, randomBytes } from 'node:crypto'
import { realpathSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { setNewest } from '../../../node/async/bounded.ts'
import { waitAtMost } from '../../../node/async/wait-at-most.ts'
import { type ActorRef, InvalidArgument } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { shortageOf } from '../../../node/system/shortage.ts'
import type { ActorVitals } from '../../../nursery/events/actor-vitals.ts'
import { checkModuleName } from '../../../nursery/placement/module-name.ts'
import { MAX_MODULE_NAME } from '../../../nursery/placement/spawn-protocol.ts'
import { hostedOwners } from '../../../nursery/process/hosted-owners.ts'
import type { ActorRuntime } from '../../../nursery/runtime/actor-runtime.ts'
import { isCode } from '../../code/scan/find-imports.ts'
import { Resolver } from '../../code/scan/resolver.ts'
import { resolveModule } from '../resolve-module.ts'
import { type Difference, MAX_COMPARED_FILES, type ModuleCopy } from './builtins.ts'
import { isCompared, readSource, type Source } from './read-source.ts'

/** Modules that a hosting root lists as stale, and the files named for each. @limit Internal, with MAX_STALE_FILES */
const MAX_STALE_MODULES = 32
const MAX_STALE_FILES = 8
/** How long a module stays listed as stale after its last comparison, if its owner has ended. @limit Internal */
const STALE_KEPT_MS = 3_600_000
/** Milliseconds that vitals wait for the listed modules to be compared again, and between two such rounds. @limit Internal */
const RECHECK_MS = 200

const text = v.text(0, MAX_MODULE_NAME)
const via = v.object({ from: v.count, specifier: text, kind: v.oneOf('import', 'require') })
const copyShape: v.Shape<ModuleCopy> = v.object({
  namespace: text,
  files: v.list(v.object({ name: text, digest: v.text(1, 64), via: v.optional(via) }), MAX_COMPARED_FILES, 1),
})

interface Comparison {
  readonly at: number
  readonly differences: Difference[]
  /** Since when one of the files has had its present content. */
  readonly since: number
}

/** A module that differs from an owner's copy, or did so when one of that owner's actors started. */
interface StaleModule extends Comparison {
  readonly owner: ActorRef
  readonly copy: ModuleCopy
  /** When the files were found to be the same again. */
  fixedAt?: number
}

/** A hosting root's side: compares its files with an owner's, and lists the differences in its vitals. */
export class HostCopies {
  readonly #runtime: ActorRuntime
  /** The directory that module names are resolved from. */
  readonly #directory: string
  readonly #markKey = randomBytes(16)
  /** By owner and module, the least recently compared first. */
  readonly #stale = new Map<string, StaleModule>()
  #rechecking: Promise<void> | undefined
  #recheckAt = 0

  constructor(runtime: ActorRuntime, directory: string) {
    this.#runtime = runtime
    this.#directory = directory
  }

  /** @throws InvalidArgument if the request is malformed, or does not name a module as a spawn order may */
  async compare(peer: string, sent: unknown): Promise<Difference[]> {
    const copy = v.read(copyShape, sent, (why) => new InvalidArgument(why))
    const name = checkModuleName(copy.files[0]!.name)
    if (!isCode(name)) throw new InvalidArgument(`only JavaScript and TypeScript modules are compared, not '${name}'`)
    const comparison = await this.#compare(copy)
    for (const [key, stale] of this.#stale)
      if (stale.copy.files[0]!.name === name && !this.#isMember(stale.owner)) this.#stale.delete(key)
    const owner = { name: this.#runtime.discovery.state.registry.get(peer)?.name ?? '', id: peer }
    this.#record(`${peer} ${name}`, { ...comparison, owner, copy })
    return comparison.differences
  }

  async vitals(): Promise<Pick<ActorVitals, 'staleCode'>> {
    if (this.#stale.size > 0 && performance.now() >= this.#recheckAt) {
      this.#rechecking ??= this.#recheck()
      await waitAtMost(RECHECK_MS, this.#rechecking)
    }
    for (const [key, stale] of this.#stale) if (!this.#isCurrent(stale)) this.#stale.delete(key)
    const staleCode = Array.from(this.#stale.values(), ({ owner, copy: { files }, differences, fixedAt }) => ({
      owner,
      module: files[0]!.name,
      files: differences.slice(0, MAX_STALE_FILES).map(({ file }) => files[file]!.name),
      leftOut: Math.max(0, differences.length - MAX_STALE_FILES),
      needsRestart: fixedAt !== undefined,
    }))
    return staleCode.length === 0 ? {} : { staleCode }
  }

  /**
   * Follows only imports that this host's own files have, so a caller cannot choose what is read. Paths play no part,
   * because the owner's own files may be installed packages here.
   */
  async #compare({ files }: ModuleCopy): Promise<Comparison> {
    const at = Date.now()
    const resolver = new Resolver()
    const found = new Map<number, Source & { readonly path: string }>()
    const sources = new Map<string, Source>()
    const differences: Difference[] = []
    let since = at
    for (const [file, { name, digest, via: edge }] of files.entries()) {
      const importer = edge && found.get(edge.from)
      const own = importer?.imports.find(({ specifier, kind }) => specifier === edge!.specifier && kind === edge!.kind)
      // Its importer differs already.
      if (file > 0 && own === undefined) continue
      const path = file === 0 ? this.#find(name) : resolver.fileOf(own!, importer!.path)
      const source = path === undefined ? undefined : (sources.get(path) ?? (await tryRead(path)))
      if (source === undefined) {
        // The answer to the spawn order says that the module is missing.
        if (file > 0) differences.push({ file, mark: '' })
        continue
      }
      sources.set(path!, source)
      found.set(file, { ...source, path: path! })
      if (source.digest === digest) continue
      differences.push({ file, mark: createHmac('sha256', this.#markKey).update(source.digest).digest('base64url') })
      since = Math.min(since, Math.floor(source.changedAt))
    }
    return { at, differences, since }
  }

  #find(name: string): string | undefined {
    try {
      return realpathSync.native(fileURLToPath(resolveModule(name, this.#directory)))
    } catch (error) {
      if (error instanceof InvalidArgument) return undefined
      throw error
    }
  }

  #record(key: string, latest: StaleModule): void {
    const before = this.#stale.get(key)
    if (latest.differences.length === 0) {
      if (before !== undefined) before.fixedAt ??= latest.at
      return
    }
    const since = Math.min(latest.since, before?.since ?? Infinity)
    setNewest(this.#stale, key, { ...latest, since }, MAX_STALE_MODULES)
  }

  async #recheck(): Promise<void> {
    const start = performance.now()
    for (const [key, stale] of Array.from(this.#stale)) {
      // After a failure, such as a lack of file descriptors, the last result stands.
      const latest = await this.#compare(stale.copy).catch(() => stale)
      if (this.#stale.get(key) !== stale) continue
      const hasChanged = JSON.stringify(latest.differences) !== JSON.stringify(stale.differences)
      if (!hasChanged && stale.fixedAt === undefined) continue
      // The copy of an owner that has ended may be out of date itself, so any change here counts as the fix.
      if (this.#isMember(stale.owner)) this.#record(key, { ...latest, owner: stale.owner, copy: stale.copy })
      else this.#stale.delete(key)
    }
    // Polling a large project must not keep this root busy.
    this.#recheckAt = performance.now() + Math.max(RECHECK_MS, 10 * (performance.now() - start))
    this.#rechecking = undefined
  }

  #isCurrent({ owner, copy, at, since, fixedAt }: StaleModule): boolean {
    if (fixedAt === undefined) return this.#isMember(owner) || Date.now() - at < STALE_KEPT_MS
    const { children, discovery } = this.#runtime
    return children.list().some((child) => {
      const record = hostedOwners.get(child) === owner.id ? discovery.state.registry.get(child.id ?? '') : undefined
      return record?.modules.includes(copy.namespace) === true && record.inc >= since && record.inc < fixedAt
    })
  }

  #isMember({ id }: ActorRef): boolean {
    return this.#runtime.discovery.state.registry.get(id) !== undefined
  }
}

/** A file that cannot be read counts as missing. */
async function tryRead(path: string): Promise<Source | undefined> {
  try {
    return isCompared(path) ? await readSource(path) : undefined
  } catch (error) {
    if (shortageOf(error) !== undefined) throw error
    return undefined
  }
}
