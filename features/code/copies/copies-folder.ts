// Where a store's working copies are. The usual state directory is below ~/.local, and Express answers `sendFile` with
// 404 if any folder in the path begins with a dot. So the copies of such a store lie beside the hidden folder.
import { hash, randomUUID } from 'node:crypto'
import fs from 'node:fs'
import { realpath, rm, rmdir } from 'node:fs/promises'
import { dirname, join, sep } from 'node:path'

/** The folder of the copies. The first call chooses the place, and makes it. @param store a real path */
export function copiesFolder(store: string): string {
  const inside = join(store, 'copies')
  const annex = annexOf(store)
  if (annex === undefined || fs.existsSync(inside)) return inside
  if (isOwnFolder(annex) || makeAnnex(store, annex)) return join(annex, 'copies')
  return inside
}

/** Removes the copies that lie outside a store which is about to be removed. */
export async function removeOutsideCopies(store: string): Promise<void> {
  const annex = fs.existsSync(store) ? annexOf(await realpath(store)) : undefined
  if (annex === undefined || !isOwnFolder(annex)) return
  await rm(annex, { recursive: true, force: true })
  // It stays if another mesh uses it.
  await rmdir(dirname(annex)).catch(() => {})
}

export function hasHiddenFolder(path: string): boolean {
  return path.includes(`${sep}.`)
}

/** Such as `~/greenroom-deployments/1f3a9c07be52`. Undefined if the store's own path will do. */
function annexOf(store: string): string | undefined {
  if (!hasHiddenFolder(store)) return undefined
  const above = store.slice(0, store.indexOf(`${sep}.`) + 1)
  return join(above, 'greenroom-deployments', hash('sha256', store).slice(0, 12))
}

/** In a shared place such as /tmp, another user could have prepared the folder or its parent. */
function isOwnFolder(annex: string): boolean {
  return isOwn(dirname(annex)) && isOwn(annex)
}

function isOwn(folder: string): boolean {
  const stat = fs.lstatSync(folder, { throwIfNoEntry: false })
  return stat?.isDirectory() === true && stat.uid === (process.getuid?.() ?? stat.uid)
}

/** The rename also proves that copies can move there from the store, where they are built. */
function makeAnnex(store: string, annex: string): boolean {
  const aside = join(store, 'tmp', randomUUID())
  try {
    fs.mkdirSync(dirname(annex), { recursive: true, mode: 0o700 })
    if (!isOwn(dirname(annex))) return false
    fs.mkdirSync(join(aside, 'copies'), { recursive: true, mode: 0o700 })
    // Code finds these two folders above its copy, as it does in the store.
    fs.copyFileSync(join(store, 'package.json'), join(aside, 'package.json'))
    fs.symlinkSync(join(store, 'node_modules'), join(aside, 'node_modules'), 'junction')
    fs.renameSync(aside, annex)
    return true
  } catch {
    // That place is read-only or on another disk. The deploy of a folder then says that its path is hidden.
    fs.rmSync(aside, { recursive: true, force: true })
    return false
  }
}
