import { execFileSync } from 'node:child_process'
import { cpSync, mkdirSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'

const root = fileURLToPath(new URL('../..', import.meta.url))

/**
 * Compiles the library and returns its entry URL. Users load compiled code, so type stripping must not be measured.
 *
 * @param directory an existing empty folder
 */
export function buildLibrary(directory: string): string {
  const modules = join(root, 'node_modules')
  const built = join(directory, 'dist')
  mkdirSync(built)
  cpSync(join(root, 'package.json'), join(directory, 'package.json'))
  symlinkSync(modules, join(directory, 'node_modules'))
  const tsc = join(modules, 'typescript', 'bin', 'tsc')
  execFileSync(process.execPath, [tsc, '-p', join(root, 'tsconfig.build.json'), '--outDir', built])
  return pathToFileURL(join(built, 'index.js')).href
}
