// Replaces files atomically, with blocking calls. An actor's own files use private-files.ts, which does not block.
import fs from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { canFlush, flushFile, ignoreUnsupported } from './private-files.ts'

/** Replaces a text file that other users may read. A reader, or a power cut, finds the old text or the new one. */
export function replaceTextFile(path: string, text: string): void {
  // Other programs may be replacing other files of that folder.
  const temporary = join(dirname(path), `.${basename(path)}.new`)
  replaceThrough(temporary, path, () => fs.writeFileSync(temporary, text, { mode: 0o644, flag: canFlush ? 'w' : 'as' }))
}

/** Lets `make` create a file or link beside `path`, and then puts it there in one step. It creates a missing folder. */
export function replaceFile(path: string, make: (temporary: string) => void): void {
  const temporary = join(dirname(path), '.greenroom-partial')
  fs.mkdirSync(dirname(path), { recursive: true })
  replaceThrough(temporary, path, () => make(temporary))
}

function replaceThrough(temporary: string, path: string, make: () => void): void {
  fs.rmSync(temporary, { recursive: true, force: true })
  try {
    make()
    if (fs.lstatSync(temporary).isFile()) flush(temporary)
    fs.renameSync(temporary, path)
  } finally {
    fs.rmSync(temporary, { recursive: true, force: true })
  }
}

/** Writes a file, or the names in a folder, through to the disk, if this process {@link canFlush}. */
export function flush(path: string): void {
  if (!canFlush) return
  const fd = fs.openSync(path, 'r')
  try {
    fs.fsyncSync(fd)
  } catch (error) {
    ignoreUnsupported(error)
  } finally {
    fs.closeSync(fd)
  }
}

/** Like {@link flush}, but Node's pool waits for the disk. It takes half the CPU time of `syncDirectory`. */
export async function flushInPool(path: string): Promise<void> {
  if (!canFlush) return
  const fd = fs.openSync(path, 'r')
  const flushed = flushFile({ fd }).catch(ignoreUnsupported)
  await flushed.finally(() => fs.closeSync(fd))
}
