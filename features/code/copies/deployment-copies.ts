// The life of a deployment's working copies; see docs/internals/code-format.md. Only the store's thread runs this.
import fs from 'node:fs'
import { dirname, extname, join } from 'node:path'
import { visible } from '../../../node/actor/safe-text.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import { flush } from '../../../node/files/replace-file.ts'
import { statOf } from '../cache/stored-files.ts'
import type { StorePlace } from '../cache/trees.ts'
import { copiesFolder } from './copies-folder.ts'
import { copyFolder, type CopySpec, folderName, isWithin, outermost } from './copy-spec.ts'
import { Copy, type CopyRecord, linkPaths } from './copy.ts'
import { databaseOf, exists, listFiles, remove } from './files.ts'
import { copyAddedFiles, fillCopy, refillCopy, restoreLeftovers } from './fill-copy.ts'
import { foldersOfVanishingAssets, keepAssets } from './kept-assets.ts'
import * as notes from './notes.ts'
import { PersistedData } from './persisted-data.ts'
import { isOwnCache } from '../format/own-cache.ts'

const CODE_FILE = /\.[cm]?[jt]sx?$|(?:^|\/)package\.json$/

/** A larger file is not compared with the next version's, and counts as left behind. @limit Internal */
const MAX_COMPARED_BYTES = 32 * 1024 * 1024

const CACHE_FILE = /(?:^|\/)(?:node_modules\/\.(?:cache|vite)|\.next\/cache)\/|\.tsbuildinfo$/
/** Only tools write into these. `.next/standalone` is a whole application. */
const TOOL_FOLDER = /^(?:.*\/)?\.(?:cache|next(?!\/standalone)|nuxt|svelte-kit|turbo|parcel-cache|prisma)(?=\/)/
/** Compiled programs also keep data beside their code, so only code counts here. */
const COMPILED_FILE = /(?:^|\/)(?:dist|build|out|generated|\.output)\/.*\.(?:[cm]?js|d\.[cm]?ts|map|css)$/

/** The ending of a folder: a whole copy, the leftovers of a stopped one, or those of a release that never took over. */
type Kind = '' | '.left' | '.failed'

export class DeploymentCopies {
  readonly #place: StorePlace
  readonly #name: string
  readonly #data: PersistedData

  constructor(place: StorePlace, dataFolder: string, name: string) {
    this.#place = place
    this.#name = folderName(name)
    this.#data = new PersistedData(join(dataFolder, this.#name))
  }

  /** Readies the copy for a start. Returns false if it must be built. */
  resume(spec: CopySpec, replaced?: CopySpec): boolean {
    const copy = this.#find(spec)
    if (copy === undefined) return false
    this.#data.link(copy)
    if (copy.time >= (this.#find(replaced)?.time ?? 0)) return true
    // A kill has kept it from being retired, and a rollback needs later times.
    copy.retireTo(`${copy.folder}.left`)
    return false
  }

  refill(spec: CopySpec): void {
    refillCopy(this.#open(spec))
  }

  /** Turns the files that were added to the store's trees into the version's leftovers, which its copy will get. */
  rescueAddedFiles(spec: CopySpec, aside: string): void {
    const left = new Copy(this.#place, `${copyFolder(this.#place.folder, spec)}.left`, this.#newRecord(spec))
    const hasHadCopy = [...this.#list(''), ...this.#list('.left')].some(({ record }) => record.version === spec.version)
    if (hasHadCopy || exists(left.folder)) return
    const superseded = spec.persist.filter((path) => this.#data.has(path)).map((path) => left.fromRoot(path))
    copyAddedFiles(left, aside, superseded)
    if (!exists(aside)) return
    left.save()
    fs.renameSync(aside, left.folder)
  }

  /** Builds the copy in `aside`, from intact trees. Returns its record, and the paths to flush before {@link commit}. */
  build(spec: CopySpec, aside: string, replaced?: CopySpec): { record: CopyRecord; unflushed: string[] } {
    const copy = new Copy(this.#place, copyFolder(this.#place.folder, spec), this.#newRecord(spec))
    const running = this.#find(replaced)
    checkPersisted(copy)
    const { times, unflushed } = fillCopy(copy, aside, running)
    this.#data.fill(copy, running, this.#list('.left'))
    const left = this.#open(spec, '.left')
    const restored = restoreLeftovers(left, aside)
    const record = { ...copy.record, times, adopted: left.record.adopted, isRestored: restored.length > 0 }
    return { record, unflushed: [...unflushed, ...restored].filter((path) => fs.existsSync(path)) }
  }

  commit(spec: CopySpec, aside: string, record: CopyRecord): void {
    const copy = new Copy(this.#place, copyFolder(this.#place.folder, spec), record)
    copy.save()
    fs.renameSync(aside, copy.folder)
    flush(dirname(copy.folder))
    this.#open(spec, '.left').remove()
    this.#data.link(copy)
  }

  discard(aside: string): void {
    remove(aside)
  }

  keepAssets(spec: CopySpec, folders: readonly string[], others: readonly CopySpec[]): string[] {
    return keepAssets(this.#open(spec), folders, others)
  }

  vanishingAssets(old: CopySpec, next: CopySpec): string[] {
    return foldersOfVanishingAssets(this.#open(old), this.#open(next))
  }

  /** Sentences about the written files that are neither persisted nor discarded. The next copy must be there. */
  wouldHide(runningSpec: CopySpec | undefined, nextSpec: CopySpec): string[] {
    const [running, next] = [this.#find(runningSpec), this.#open(nextSpec)]
    if (running?.folder === next.folder) return []
    // The next copy has not run yet. Its tools will make their folders, and the first part of its script may be a build.
    const willHave = (folder: string): boolean =>
      nextSpec.variant !== undefined || TOOL_FOLDER.test(`${folder}/`) || exists(next.inRoot(folder))
    const missedIn = (copy: Copy): string[] => missed(this.#unique(copy, next), willHave, nextSpec)
    const isUndecided = (path: string): boolean => !isWithin(path, [...nextSpec.persist, ...(nextSpec.discard ?? [])])
    const ofEarlier = this.#list('.left').flatMap((left) => notes.wouldHide(left, missedIn(left).filter(isUndecided)))
    // An undeploy has forgotten which folders were persisted.
    if (running === undefined)
      return [...notes.wouldHideData(this.#data.folder, listFiles(this.#data.folder).filter(isUndecided)), ...ofEarlier]
    const { persist, adopted } = running.record
    const unlinked = missedIn(running).filter((path) => !isWithin(path, [...persist, ...adopted]))
    const stuck = unlinked.filter((path) => isWithin(path, nextSpec.persist))
    return [
      ...notes.wouldHide(running, [...unlinked, ...adopted].filter(isUndecided)),
      ...notes.cannotAdopt(running, stuck, this.#data.folder),
      ...ofEarlier,
    ]
  }

  leftBehind(oldSpec: CopySpec, nextSpec: CopySpec): string[] {
    const [old, next] = [this.#find(oldSpec), this.#open(nextSpec)]
    if (old === undefined || old.folder === next.folder) return []
    const data = this.#data.folder
    const added = nextSpec.persist.filter((path) => !isWithin(path, oldSpec.persist))
    const ofEarlierVersions = this.#list('.left').flatMap((earlier) => {
      const paths = this.#written(earlier).filter((path) => isWithin(path, added))
      return notes.notAdopted(earlier, paths, data)
    })
    const left = this.#retire(old, '.left')
    const { kept, cleared } = this.#clear(left, nextSpec)
    const { inside = [], outside = [] } = Object.groupBy(kept, (path) =>
      isWithin(path, nextSpec.persist) ? 'inside' : 'outside',
    )
    return [
      ...notes.notPersisted(left, outside),
      ...notes.notAdopted(left, inside, data),
      ...ofEarlierVersions,
      ...notes.noLongerPersisted(old, next, data),
      ...notes.hiddenEdits(old, next, data),
      ...notes.cleared(left, cleared),
    ]
  }

  /** @param specs the current release's first */
  keepOnly(specs: readonly CopySpec[]): string[] {
    const folders = specs.map((spec) => copyFolder(this.#place.folder, spec))
    const isKept = (copy: Copy): boolean => folders.includes(copy.folder)
    const current = this.#list('').find(isKept)
    const sentences: string[] = []
    if (specs[0]?.discard !== undefined)
      for (const left of [...this.#list('.left'), ...this.#list('.failed')]) this.#clear(left, specs[0])
    for (const copy of this.#list('').filter((one) => !isKept(one))) {
      const hasFailed = current !== undefined && copy.time > current.time && copy.record.isRestored !== true
      const left = this.#retire(copy, hasFailed ? `-${copy.time}.failed` : '.left')
      const { kept, cleared } = this.#clear(left, specs[0])
      sentences.push(...notes.remaining(left, kept), ...notes.cleared(left, cleared))
    }
    if (specs.length === 0 && exists(this.#data.folder)) sentences.push(notes.dataStays(this.#data.folder))
    return sentences
  }

  /** Reduces a stopped copy to its written files. */
  #retire(copy: Copy, ending: string): Copy {
    this.#data.link(copy)
    return copy.retireTo(copy.folder + ending)
  }

  /** Deletes the discarded files among leftovers. The others stay together if the user may miss one. */
  #clear(left: Copy, nextSpec: CopySpec | undefined): { kept: string[]; cleared: string[] } {
    const { discard = [], persist = [] } = nextSpec ?? {}
    const isDiscarded = (path: string): boolean => isWithin(path, discard) && !isWithin(path, persist)
    const discarded = this.#written(left).filter((path) => isDiscarded(databaseOf(path)))
    left.removeFiles(discarded.map((path) => left.fromRoot(path)))
    const next = this.#find(nextSpec)
    const unique = this.#unique(left, next)
    const kept = missed(unique, (folder) => next !== undefined && exists(next.inRoot(folder)), nextSpec)
    // A rollback needs the links to adopted data.
    if (kept.length > 0 || left.record.adopted.length > 0) return { kept, cleared: [] }
    left.remove()
    return { kept, cleared: unique }
  }

  /** The application's files in a copy, relative to the project's root. */
  #written(copy: Copy): string[] {
    const paths = copy.writtenFiles().map((path) => copy.toRoot(path))
    return paths.filter((path) => !isOwnCache(path) && !this.#data.isLink(copy.inRoot(path)))
  }

  /** The written files that are not the same in the next copy. */
  #unique(copy: Copy, next: Copy | undefined): string[] {
    return this.#written(copy).filter(
      (path) => next === undefined || !haveSameContent(copy.inRoot(path), next.inRoot(path)),
    )
  }

  #newRecord({ version, root, persist }: CopySpec): CopyRecord {
    const earlier = [...this.#list(''), ...this.#list('.left'), ...this.#list('.failed')]
    // HTTP dates count in seconds. A past second differs from the time of any write, also on a coarse file system.
    const time = Math.max(Math.floor(Date.now() / 1_000) - 1, ...earlier.map((copy) => copy.time + 1))
    return { version, root, persist: outermost(persist), adopted: [], times: [time] }
  }

  #open(spec: CopySpec, kind: Kind = ''): Copy {
    return new Copy(this.#place, copyFolder(this.#place.folder, spec) + kind)
  }

  #find(spec: CopySpec | undefined): Copy | undefined {
    const copy = spec && this.#open(spec)
    return copy !== undefined && exists(copy.folder) ? copy : undefined
  }

  /** The newest first. */
  #list(kind: Kind): Copy[] {
    const folder = copiesFolder(this.#place.folder)
    const names = exists(folder) ? fs.readdirSync(folder) : []
    return names
      .filter((name) => name.startsWith(`${this.#name}-`) && extname(name) === kind)
      .map((name) => new Copy(this.#place, join(folder, name)))
      .toSorted((a, b) => b.time - a.time)
  }
}

/** Copies the written files of all deployments into `folder`, because their store is about to be removed. */
export function saveWrittenFiles(store: string, folder: string): void {
  const top = copiesFolder(store)
  for (const name of exists(top) ? fs.readdirSync(top) : []) {
    const copy = new Copy({ folder: store, directory: process.cwd() }, join(top, name))
    const isWanted = (path: string): boolean =>
      !CACHE_FILE.test(path) && !TOOL_FOLDER.test(path) && statOf(join(copy.folder, path))!.isFile()
    for (const path of extname(name) === '.json' ? [] : copy.writtenFiles().filter(isWanted)) {
      fs.mkdirSync(dirname(join(folder, name, path)), { recursive: true, mode: 0o700 })
      fs.copyFileSync(join(copy.folder, path), join(folder, name, path), fs.constants.COPYFILE_FICLONE)
    }
  }
}

/** @throws GreenroomError `DEPLOY_FAILED` if a link to the data cannot take the place of a persisted path */
function checkPersisted(copy: Copy): void {
  for (const path of copy.persisted) {
    const fault = whyNotPersistable(copy, path)
    if (fault !== undefined)
      throw new GreenroomError('DEPLOY_FAILED', visible(`'${copy.toRoot(path)}' cannot be persisted, because ${fault}`))
  }
}

function whyNotPersistable(copy: Copy, path: string): string | undefined {
  const files = [...copy.shipped.keys()]
  // Moved code would not find its imports either, not even that of the running release.
  const code = files.find((file) => isWithin(file, [path]) && CODE_FILE.test(file))
  if (code !== undefined)
    return `no deploy would update '${copy.toRoot(code)}': give --persist a folder or file that holds only data`

  const fileAbove = files.find((file) => path.startsWith(`${file}/`))
  if (fileAbove !== undefined) return `'${copy.toRoot(fileAbove)}' is a file: give --persist the real path`

  // A link between the two trees is a folder in the copy.
  const links = copy.trees.flatMap((tree) => linkPaths(copy.place, tree))
  const link = links.find((one) => isWithin(path, [one]) && !files.some((file) => isWithin(file, [one])))
  return link === undefined ? undefined : `'${copy.toRoot(link)}' is a link: give --persist the real path`
}

/** Leaves out caches, and build output that the next copy has too. A database stands for its side files. */
function missed(paths: readonly string[], nextHas: (path: string) => boolean, next: CopySpec | undefined): string[] {
  const isRemade = (path: string): boolean => {
    // Only a build in the start script gives its files other names each time. Without one, this may be an upload.
    const compiled = next?.variant === undefined ? path : dirname(path)
    const remade = TOOL_FOLDER.exec(path)?.[0] ?? (COMPILED_FILE.test(path) ? compiled : undefined)
    return CACHE_FILE.test(path) || (remade !== undefined && nextHas(remade))
  }
  return [...new Set(paths.filter((path) => !isRemade(path)).map(databaseOf))]
}

function haveSameContent(one: string, other: string): boolean {
  const [a, b] = [statOf(one), statOf(other)]
  if (a === undefined || a.size !== b?.size || a.size > MAX_COMPARED_BYTES) return false
  if (a.isSymbolicLink() && b.isSymbolicLink()) return fs.readlinkSync(one) === fs.readlinkSync(other)
  return a.isFile() && b.isFile() && fs.readFileSync(one).equals(fs.readFileSync(other))
}
