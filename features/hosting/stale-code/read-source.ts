import { createHash } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { extname } from 'node:path'
import { findImports, type Import, isCode } from '../../code/scan/find-imports.ts'
import { pace } from '../../code/scan/pace.ts'
import { MAX_COMPARED_FILES } from './builtins.ts'

/** A file larger than this is compared by its size alone. @limit Internal */
const MAX_COMPARED_BYTES = 32 * 1024 * 1024

export interface Source {
  /** The same for two files that differ only in line endings or a byte order mark. */
  readonly digest: string
  readonly imports: readonly Import[]
  /** When it was written or put in its place. Unlike the time of modification, no copy preserves it. */
  readonly changedAt: number
  /** When its content was written. A new link or mode does not move it, and a copy cannot put it into the future. */
  readonly editedAt: number
}

/** By digest and extension, because reading a file costs far less than finding its imports. */
const knownImports = new Map<string, readonly Import[]>()

/** Whether an imported file is compared. Native addons are not, because each platform has its own. */
export function isCompared(file: string): boolean {
  return isCode(file) || /\.(json|wasm)$/.test(file)
}

/** @throws if the file cannot be read */
export async function readSource(file: string): Promise<Source> {
  await pace()
  const { size, ctimeMs: changedAt, mtimeMs } = statSync(file)
  const times = { changedAt, editedAt: Math.floor(Math.min(changedAt, mtimeMs)) }
  if (size > MAX_COMPARED_BYTES) return { digest: String(size), imports: [], ...times }
  // Latin-1 keeps every byte, also of a file that is not UTF-8.
  const text = readFileSync(file, 'latin1')
    .replace(/^\u00EF\u00BB\u00BF/, '')
    .replaceAll('\r\n', '\n')
  const digest = createHash('sha256').update(text, 'latin1').digest('base64url')
  if (!isCode(file)) return { digest, imports: [], ...times }
  const key = digest + extname(file)
  const imports = knownImports.get(key) ?? (await findImports(Buffer.from(text, 'latin1').toString(), file)).imports
  if (knownImports.size > MAX_COMPARED_FILES) knownImports.clear()
  // A specifier is a slice, which would keep the file's whole text in memory.
  return { digest, imports: knownImports.getOrInsertComputed(key, () => structuredClone(imports)), ...times }
}
