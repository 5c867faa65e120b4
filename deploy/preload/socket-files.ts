// The files of Unix sockets. Programs remove such a file before they listen and after they close, and libuv removes it at
// each close. In a rollout, that file is the other version's. So a shared socket has a second name, which brings it back.
import { randomBytes } from 'node:crypto'
import { accessSync, constants, linkSync, lstatSync, renameSync, rmSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'

/** The longest path that every system can bind. */
const MAX_BOUND_PATH_BYTES = 103

/** A new name in the folder of `path`. Undefined if this process cannot make and rename a socket's file there. */
export function nameBeside(path: string): string | undefined {
  const name = join(dirname(path), `.${randomBytes(4).toString('hex')}`)
  try {
    accessSync(dirname(path), constants.W_OK)
    // `access` does not ask `--permission` about writing. This does, and finds nothing to remove.
    rmSync(name, { force: true })
  } catch {
    // The program then listens as usual, and gets Node's own error, if any.
    return undefined
  }
  return Buffer.byteLength(name) <= MAX_BOUND_PATH_BYTES ? name : undefined
}

export function hasFile(path: string): boolean {
  return inodeOf(path) !== undefined
}

/** Gives a socket that was bound at `aside` its two names. libuv then finds nothing to remove. */
export function publishSocketFile(aside: string, path: string): void {
  rmSync(secondNameOf(path), { force: true })
  linkSync(aside, secondNameOf(path))
  renameSync(aside, path)
}

/** Brings back a shared socket's file, if it is missing. */
export function restoreSocketFile(path: string): void {
  try {
    linkSync(secondNameOf(path), path)
  } catch (error) {
    // It is there, or its folder has been cleared.
    if (!['EEXIST', 'ENOENT'].includes((error as NodeJS.ErrnoException).code ?? '')) throw error
  }
}

/** Removes both names of a shared socket, but no file that has taken its place. */
export function removeSocketFile(path: string): void {
  if (inodeOf(path) === inodeOf(secondNameOf(path))) rmSync(path, { force: true })
  rmSync(secondNameOf(path), { force: true })
}

/** Wraps the close of a socket that is not shared, so that it leaves the file that a successor has made. */
export function sparingSuccessor(path: string, close: () => void): () => void {
  const own = inodeOf(path)
  return () => {
    const aside = hasFile(path) && inodeOf(path) !== own ? nameBeside(path) : undefined
    if (aside !== undefined) linkSync(path, aside)
    close()
    if (aside !== undefined) renameSync(aside, path)
  }
}

function secondNameOf(path: string): string {
  return join(dirname(path), `.${basename(path)}.greenroom`)
}

function inodeOf(path: string): bigint | undefined {
  return lstatSync(path, { bigint: true, throwIfNoEntry: false })?.ino
}
