// Checks a manifest from a peer. One that passes describes a tree that is the same on every file system, and that
// reaches nothing outside itself and its tree of packages.
import { createHash } from 'node:crypto'
import { visible } from '../../../node/actor/safe-text.ts'
import { GreenroomError } from '../../../node/errors/errors.ts'
import * as v from '../../../node/input/shapes.ts'
import { type EncodedManifest, type Manifest, MANIFEST_FORMAT } from './manifest.ts'

/** The list of a version's own files, or of its packages' files. A larger one is refused. @limit Shipping */
export const MAX_MANIFEST_BYTES = 32 * 1024 * 1024
/** Files, links or folders in one such list. More are refused. @limit Shipping */
export const MAX_MANIFEST_FILES = 100_000
/** A shipped file's path below the project folder. A longer one is refused. @limit Shipping */
const MAX_SHIPPED_PATH_BYTES = 1_024

const hash = v.pattern('a SHA-256 hash', /^[0-9a-f]{64}$/)
const path = v.utf8(0, MAX_SHIPPED_PATH_BYTES)
const flag = v.optional(v.matching<true>('true', (value) => value === true))
const word = v.pattern('a word', /^\w{1,32}$/)
export const platformShape: v.Shape<NonNullable<Manifest['platform']>> = v.object({
  os: word,
  cpu: word,
  libc: v.optional(word),
})
const linksShape = v.list(v.object({ path, target: path, inPackages: flag }), MAX_MANIFEST_FILES)
const manifestShape: v.Shape<Manifest> = v.object({
  format: v.oneOf(MANIFEST_FORMAT),
  files: v.list(v.object({ path, hash, size: v.count, executable: flag }), MAX_MANIFEST_FILES),
  links: linksShape,
  hostPackages: v.list(
    v.object({
      path,
      name: v.pattern("a package's name", /^(@[\w~-][\w.~-]{0,213}\/)?[\w~-][\w.~-]{0,213}$/),
      version: v.text(0, 256),
    }),
    MAX_MANIFEST_FILES,
  ),
  packages: v.optional(hash),
  platform: v.optional(platformShape),
  fileLinks: v.optional(linksShape),
  folders: v.optional(v.list(path, MAX_MANIFEST_FILES)),
  isFolder: flag,
})

const refusedPaths = new WeakMap<object, readonly string[]>()

/**
 * The error for an upload that a host does not take. `why` may hold a peer's text.
 *
 * @param paths those of the manifest that are at fault
 */
export function refusal(why: string, ...paths: string[]): GreenroomError {
  const error = new GreenroomError('CODE_REFUSED', visible(why))
  refusedPaths.set(error, paths)
  return error
}

/** The paths at fault, if the error is a {@link refusal} of this process. */
export function refusedPathsIn(error: Error): readonly string[] {
  return refusedPaths.get(error) ?? []
}

/**
 * @param packages the manifest of packages that this one may name
 * @throws GreenroomError `CODE_REFUSED`
 */
export function readManifest(bytes: Uint8Array, packages?: EncodedManifest): EncodedManifest {
  if (bytes.length > MAX_MANIFEST_BYTES)
    throw refusal(`the manifest has more than ${MAX_MANIFEST_BYTES} bytes: ship fewer files`)
  const json = parse(bytes)
  const newer = v.tryRead(v.object({ format: v.integer(MANIFEST_FORMAT + 1) }), json)
  if (newer !== undefined)
    throw refusal(`the manifest has format ${newer.format}, which is too new: upgrade greenroom on the host`)
  const manifest = v.read(manifestShape, json, (why) => refusal(`the manifest is not valid: ${why}`))
  if (manifest.packages !== packages?.id) throw refusal('the manifest names other packages than those offered with it')
  const folders = checkPaths(manifest)
  const packageFolders = packages && foldersOf(packages.manifest)
  for (const link of manifest.links)
    if ((link.inPackages ? packageFolders : folders)?.has(link.target) !== true)
      throw refusal(
        `the link '${link.path}' leads to '${link.target}', which is not a folder of this version`,
        link.path,
        link.target,
      )
  checkFileLinks(manifest, packages?.manifest)
  if (packages !== undefined && packages.manifest.isFolder !== manifest.isFolder)
    throw refusal("only one of the version's manifests is that of a folder")
  const sizes = new Map<string, number>()
  for (const file of manifest.files) {
    if ((sizes.get(file.hash) ?? file.size) !== file.size)
      throw refusal(`'${file.path}' has the hash of a file of another size`, file.path)
    sizes.set(file.hash, file.size)
  }
  return { id: createHash('sha256').update(bytes).digest('hex'), bytes, manifest }
}

/** The folders of a tree, each after its parent. The first is the tree itself, with an empty path. */
export function foldersOf(manifest: Manifest): Set<string> {
  const folders = new Set([''])
  const addParentOf = (child: string): void => {
    const folder = child.slice(0, Math.max(0, child.lastIndexOf('/')))
    if (folders.has(folder)) return
    addParentOf(folder)
    folders.add(folder)
    if (folders.size > MAX_MANIFEST_FILES)
      throw refusal(`the manifest has more than ${MAX_MANIFEST_FILES} folders: ship fewer files`)
  }
  for (const entry of entriesOf(manifest)) addParentOf(entry.path)
  for (const folder of manifest.folders ?? []) addParentOf(`${folder}/`)
  return folders
}

function entriesOf({ files, links, fileLinks = [], hostPackages }: Manifest): { readonly path: string }[] {
  return [...files, ...links, ...fileLinks, ...hostPackages]
}

function checkFileLinks({ files, fileLinks }: Manifest, packages: Manifest | undefined): void {
  if (fileLinks === undefined) return
  const own = new Set(files.map((file) => file.path))
  const installed = new Set(packages?.files.map((file) => file.path))
  for (const link of fileLinks)
    if (!(link.inPackages ? installed : own).has(link.target))
      throw refusal(
        `the link '${link.path}' leads to '${link.target}', which is not a file of this version`,
        link.path,
        link.target,
      )
}

function parse(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(new TextDecoder('utf-8', { fatal: true, ignoreBOM: true }).decode(bytes))
  } catch {
    throw refusal('the manifest is not JSON in UTF-8')
  }
}

/** Returns the folders. */
function checkPaths(manifest: Manifest): Set<string> {
  const paths = entriesOf(manifest).map((entry) => entry.path)
  // Next.js names chunks after modules such as `node:fs`. On Windows, a colon would name a drive or a stream.
  const allowsColons = manifest.isFolder === true && process.platform !== 'win32'
  for (const one of [...paths, ...(manifest.folders ?? [])]) {
    const fault = faultOf(allowsColons ? one.replaceAll(':', '_') : one)
    if (fault !== undefined) throw refusal(`the path '${one}' ${fault}`, one)
  }
  const folders = foldersOf(manifest)
  const seen = new Map<string, string>()
  for (const one of [...folders, ...paths]) {
    // macOS and Windows ignore case, and macOS also how an accent is encoded.
    const folded = one.normalize('NFD').toLowerCase().toUpperCase().normalize('NFD')
    if (manifest.isFolder !== true && /(^|\/)NODE_MODULES\/GREENROOM$/.test(folded))
      throw refusal(`the path '${one}' would hide the host's greenroom, which shipped code must use`, one)
    const other = seen.get(folded)
    if (other === one)
      throw refusal(`the path '${one}' ${folders.has(one) ? 'is also a folder' : 'is listed twice'}`, one)
    if (other !== undefined)
      throw refusal(`'${other}' and '${one}' are the same path on some systems: rename one`, other, one)
    seen.set(folded, one)
  }
  return folders
}

function faultOf(one: string): string | undefined {
  if (/(^|\/)\.{0,2}(\/|$)/.test(one)) return "is absolute, or has a part that is empty, '.' or '..'"
  if (/[\\:\p{Cc}\p{Cs}]/u.test(one)) return "has a '\\', a ':' or a control character: rename it"
  if (one.length > 85 && one.split('/').some((name) => Buffer.byteLength(name) > 255))
    return 'has a name of more than 255 bytes: rename it'
  return undefined
}
