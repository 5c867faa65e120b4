// Builds and checks a manifest's tree. Only the store's thread runs this, because it blocks.
import fs from 'node:fs'
import { dirname, join, relative, resolve, sep } from 'node:path'
import type { EncodedManifest, HostPackage } from '../format/manifest.ts'
import { foldersOf, refusal } from '../format/read-manifest.ts'
import { manifestFile, treeFolder } from './layout.ts'
import { BLOCK_BYTES, onDisk, statOf, type StoredFiles } from './stored-files.ts'

export interface StorePlace {
  readonly folder: string
  /** The host's directory, in which `hostPackages` are installed. */
  readonly directory: string
}

/** What a tree takes on disk beside its files. The manifest counts twice, for the names in the folders. */
export function treeBytes({ bytes, manifest }: EncodedManifest): number {
  const links = manifest.links.length + (manifest.fileLinks?.length ?? 0)
  return onDisk(2 * bytes.length) + (foldersOf(manifest).size + links) * BLOCK_BYTES
}

/** Builds a tree from stored files, and then moves it into place, over a damaged one. */
export function buildTree(place: StorePlace, files: StoredFiles, tree: EncodedManifest): void {
  const final = treeFolder(place.folder, tree.id)
  const aside = files.aside()
  const built = join(aside, 'tree') + sep
  fs.mkdirSync(aside)
  try {
    // Each call fails if its path exists, and links come last. So nothing is written through a link, even on a file
    // system that takes two of these paths for one.
    for (const folder of foldersOf(tree.manifest)) fs.mkdirSync(built + folder)
    for (const file of tree.manifest.files) files.link(file, built + file.path)
    for (const [path, target] of linksOf(place, tree)) {
      // Relative links let the store move. Windows needs a privilege for them.
      const isRelative = process.platform !== 'win32' && target.startsWith(place.folder + sep)
      fs.symlinkSync(
        isRelative ? relative(dirname(join(final, path)), target) || '.' : target,
        built + path,
        'junction',
      )
    }
    fs.writeFileSync(join(aside, 'manifest'), tree.bytes)
    fs.renameSync(join(aside, 'manifest'), manifestFile(place.folder, tree.id))
    if (statOf(final) !== undefined) fs.renameSync(final, join(aside, 'damaged'))
    fs.renameSync(join(aside, 'tree'), final)
  } finally {
    fs.rmSync(aside, { recursive: true, force: true })
  }
}

/** Why a tree differs from its manifest, if it does. Files that a program has added do not count. */
export function damageOf(place: StorePlace, files: StoredFiles, tree: EncodedManifest): string | undefined {
  const root = treeFolder(place.folder, tree.id)
  if (statOf(root) === undefined) return 'its folder is missing'
  const changed = tree.manifest.files.find((file) => !files.isIntact(file, root + sep + file.path))
  if (changed !== undefined) return `'${changed.path}' was changed or removed`
  const fileLinks = new Set(tree.manifest.fileLinks?.map(({ path }) => path))
  for (const [path, target] of linksOf(place, tree)) {
    const link = join(root, path)
    // Release 0.3.0 builds a tree without these, and its deployments must start after an upgrade.
    if (fileLinks.has(path) && statOf(link) === undefined) continue
    if (statOf(link)?.isSymbolicLink() !== true || resolve(dirname(link), fs.readlinkSync(link)) !== target)
      return `the link '${path}' was changed or removed`
  }
  return undefined
}

/** Each link's path and absolute target. @throws GreenroomError `CODE_REFUSED` if the host lacks one of `hostPackages` */
export function linksOf({ folder, directory }: StorePlace, { id, manifest }: EncodedManifest): [string, string][] {
  // Windows needs a privilege to link to a file.
  const fileLinks = process.platform === 'win32' ? [] : (manifest.fileLinks ?? [])
  return [
    ...[...manifest.links, ...fileLinks].map(({ path, target, inPackages }): [string, string] => [
      path,
      join(treeFolder(folder, inPackages ? manifest.packages! : id), target),
    ]),
    ...manifest.hostPackages.map((wanted): [string, string] => [wanted.path, findHostPackage(directory, wanted)]),
  ]
}

function findHostPackage(directory: string, { name, version }: HostPackage): string {
  const cure = `run 'npm install ${name}@${version}' in ${directory} on the host`
  for (let above = directory; ; above = dirname(above)) {
    const folder = join(above, 'node_modules', name)
    const file = join(folder, 'package.json')
    if (fs.existsSync(file)) {
      const found = (JSON.parse(new TextDecoder().decode(fs.readFileSync(file))) as { version?: string }).version
      if (found === version) return folder
      throw refusal(`hostPackages needs ${name} ${version}, but the host has ${found}: ${cure}`)
    }
    if (dirname(above) === above) throw refusal(`hostPackages needs ${name}, which the host lacks: ${cure}`)
  }
}
