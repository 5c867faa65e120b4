import { spawnSync } from 'node:child_process'
import { createHash, randomUUID } from 'node:crypto'
import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'

/**
 * Names the code in a checkout: its commit, followed by a hash of the uncommitted changes if there are any. Outside git,
 * nothing shows that the code is unchanged, so each call returns a new name.
 */
export function testedCommit(folder: string): string {
  const commit = git(folder, 'rev-parse', '--short=8', 'HEAD')?.trim()
  const changed = git(folder, 'diff', 'HEAD', '--name-only', '--no-renames', '-z')
  const added = git(folder, 'ls-files', '--others', '--exclude-standard', '-z')
  if (commit === undefined || changed === undefined || added === undefined) return `unknown+${randomUUID().slice(0, 8)}`
  const files = (changed + added).split('\0').filter((file) => file !== '')
  return files.length === 0 ? commit : `${commit}+${hashOf(folder, files)}`
}

function hashOf(folder: string, files: readonly string[]): string {
  const hash = createHash('sha256')
  for (const file of files) {
    const path = join(folder, file)
    hash.update(`${file}\0`)
    if (statSync(path, { throwIfNoEntry: false })?.isFile() === true) hash.update(readFileSync(path))
  }
  return hash.digest('hex').slice(0, 8)
}

/** Returns undefined if git is missing or fails. */
function git(folder: string, ...args: string[]): string | undefined {
  const { status, stdout } = spawnSync('git', args, { cwd: folder, encoding: 'utf8' })
  return status === 0 ? stdout : undefined
}
