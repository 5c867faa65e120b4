import { readCache, writeCache } from './cache-folder.ts'
import { caches } from './cached-script.ts'

// Importing node:fs as a module would also load its streams and promises.
const { readFileSync, statSync } = process.getBuiltinModule('node:fs')
const { crc32 } = process.getBuiltinModule('node:zlib')

/** Files, each with the {@link checksumOf} the content that went into the bundle. */
export type Checksums = readonly (readonly [file: string, checksum: number])[]

/** Undefined if the file is missing. */
export function checksumOf(file: string): number | undefined {
  try {
    return crc32(readFileSync(file))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return undefined
    throw error
  }
}

/**
 * Returns the first file whose content has changed. Like git, it reads the files only if their metadata differs from
 * the last time that they all matched.
 *
 * A missing file is no change: tools that trace imports copy only the files that Node loads.
 *
 * @param name names the cache file that remembers the match
 */
export function firstChanged(files: Checksums, name: string): string | undefined {
  const { all, writable } = caches()
  // Before the files are read, so that a change meanwhile is noticed next time.
  const stamp = stampOf(files)
  if (all.some((folder) => readCache(folder, name)?.equals(stamp))) return undefined
  const changed = files.find(([file, checksum]) => (checksumOf(file) ?? checksum) !== checksum)
  if (changed === undefined && writable !== undefined) writeCache(writable, name, stamp)
  return changed?.[0]
}

/** A tool can restore a file's size and modification time, but not its change time. */
function stampOf(files: Checksums): Buffer {
  const values = files.map(([file, checksum]) => {
    const { size = 0, mtimeMs = 0, ctimeMs = 0, ino = 0 } = statSync(file, { throwIfNoEntry: false }) ?? {}
    return [checksum, size, mtimeMs, ctimeMs, ino]
  })
  return Buffer.from(new Float64Array(values.flat()).buffer)
}
