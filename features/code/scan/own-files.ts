import { readFileSync, realpathSync } from 'node:fs'
import { findImports, isCode } from './find-imports.ts'
import { pace } from './pace.ts'
import { Resolver, isFile, isInstalled } from './resolver.ts'

/**
 * The user's own files that these files reach by literal imports, as sorted real paths. Installed packages and
 * greenroom's own files are left out, and so is an import that does not resolve.
 *
 * @param entries absolute paths. Those that are own files are in the result too.
 */
export async function ownFilesOf(entries: readonly string[]): Promise<string[]> {
  const resolver = new Resolver()
  const files = new Set<string>()
  const add = (path: string | undefined): void => {
    if (path === undefined || !isFile(path)) return
    const file = realpathSync.native(path)
    if (!isInstalled(file) && !resolver.isLibrary(file)) files.add(file)
  }
  for (const entry of entries) add(entry)
  for (const file of files) {
    await pace()
    if (!isCode(file)) continue
    const { imports } = await findImports(readFileSync(file, 'utf8'), file)
    for (const each of imports) add(resolver.resolve(each, file)?.file)
  }
  return [...files].toSorted()
}
