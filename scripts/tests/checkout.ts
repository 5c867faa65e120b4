// The files of a checkout, and their changes. All paths are from its folder, with forward slashes.
import { execFileSync } from 'node:child_process'
import { existsSync, globSync, statSync } from 'node:fs'
import { join } from 'node:path'

/** The files that exist and are not ignored, whether or not they are committed. */
export function listFiles(folder: string): string[] {
  const paths = hasHistory(folder)
    ? gitList(folder, 'ls-files', '--cached', '--others', '--exclude-standard')
    : globSync('**/*', { cwd: folder, exclude: ['**/node_modules', '**/dist'] })
  return paths
    .map((path) => path.replaceAll('\\', '/'))
    .filter((path) => statSync(join(folder, path), { throwIfNoEntry: false })?.isFile() === true)
}

/**
 * The files that differ from a revision, with new and deleted ones. A renamed file has both of its paths.
 *
 * @throws Error if git does not know the revision
 */
export function changedSince(folder: string, revision: string): string[] {
  return [
    ...gitList(folder, 'diff', '--name-only', '--no-renames', '--end-of-options', revision, '--'),
    ...gitList(folder, 'ls-files', '--others', '--exclude-standard'),
  ]
}

/** False for sources that came as an archive. */
function hasHistory(folder: string): boolean {
  return existsSync(join(folder, '.git'))
}

function gitList(folder: string, command: string, ...args: string[]): string[] {
  const output = execFileSync('git', [command, '-z', ...args], {
    cwd: folder,
    encoding: 'utf8',
    stdio: 'pipe',
    maxBuffer: Infinity,
  })
  return output.split('\0').filter((item) => item !== '')
}
