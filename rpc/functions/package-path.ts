import { readFileSync } from 'node:fs'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { shortageOf } from '../../node/system/shortage.ts'

/** A module's location, valid on any host that has its package. */
export interface PackagePath {
  /** Missing when the package has no name. */
  readonly name: string | undefined
  /** Relative to the package, with forward slashes. */
  readonly path: string
}

/** @param url a file URL @throws InvalidArgument if the file is not in a package */
export function packagePath(url: string): PackagePath {
  const file = fileURLToPath(url)
  const found = packageAround(dirname(file))
  if (found === undefined) throw new InvalidArgument(`no package.json above ${dirname(file)}`)
  return { name: found.name, path: relative(found.folder, file).split(sep).join('/') }
}

/** The nearest package at or above a folder. */
export function packageAround(
  from: string,
): { readonly folder: string; readonly name: string | undefined } | undefined {
  for (let folder = from; ; folder = dirname(folder)) {
    const bytes = readText(join(folder, 'package.json'))
    if (bytes !== undefined)
      return { folder, name: (JSON.parse(new TextDecoder().decode(bytes)) as { name?: string }).name }
    if (dirname(folder) === folder) return undefined
  }
}

function readText(file: string): Uint8Array | undefined {
  try {
    return readFileSync(file)
  } catch (error) {
    // That does not say that the file is missing.
    if (shortageOf(error) !== undefined) throw error
    return undefined
  }
}
