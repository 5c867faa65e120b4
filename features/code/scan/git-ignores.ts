// Asks git what it ignores. Only git knows all of its rules: nested and global ones, and files that were added by force.
import { execFile } from 'node:child_process'
import { mkdtempDisposable } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { InvalidArgument } from '../../../node/errors/errors.ts'
import type { IgnoreFiles } from './ignore-files.ts'
import { ancestorsOf, isFile, isRepository } from './resolver.ts'

/** How long git may take to say what it ignores. Then the deploy fails. @limit Internal */
const GIT_TIMEOUT_MS = 120_000
/** The size of git's answer. @limit Internal */
const MAX_GIT_OUTPUT_BYTES = 256 * 1_024 ** 2

/** A git hook sets these, for a repository that may be another one. */
const REPOSITORY_VARIABLES = new Set(['GIT_DIR', 'GIT_WORK_TREE', 'GIT_INDEX_FILE', 'GIT_COMMON_DIR'])
const STATUS = ['status', '--porcelain', '-z', '--ignored=matching', '--untracked-files=all', '--ignore-submodules=all']
const IGNORED_MARK = '!! '

/** Paths are real and absolute. Without the git program, the rules in the project's files count. */
export class GitIgnores {
  readonly #signal: AbortSignal

  constructor(signal: AbortSignal) {
    this.#signal = signal
  }

  /** The topmost ignored paths in a folder, but not those in its submodules. Undefined if no rules apply to it. */
  async below(folder: string): Promise<string[] | undefined> {
    // If a repository ignores the project as a whole, only the project's own rules count.
    const top = (await this.isIgnored(join(folder, 'package.json'))) ? folder : workTreeOf(folder)
    if (top === undefined) return undefined
    const status = await this.#ask(top, folder, [...STATUS, '--no-renames', '--', '.'])
    if (status === undefined) return (await this.#filesOf(top)).below(folder)
    return status
      .split('\0')
      .filter((line) => line.startsWith(IGNORED_MARK))
      .map((line) => resolve(top, line.slice(IGNORED_MARK.length)))
  }

  async isIgnored(path: string): Promise<boolean> {
    const top = workTreeOf(dirname(path))
    if (top === undefined) return false
    const answer = await this.#ask(top, dirname(path), ['check-ignore', `./${basename(path)}`])
    return answer === undefined ? (await this.#filesOf(top)).ignores(path) : answer !== ''
  }

  async #filesOf(top: string): Promise<IgnoreFiles> {
    const { IgnoreFiles } = await import('./ignore-files.ts')
    return new IgnoreFiles(top)
  }

  /** Undefined if git is not installed. */
  async #ask(top: string, cwd: string, args: readonly string[]): Promise<string | undefined> {
    if (isRepository(top)) return await this.#run(top, cwd, args)
    // Generators leave a .gitignore without a repository. Git reads it on behalf of an empty one.
    await using empty = await mkdtempDisposable(join(tmpdir(), 'greenroom-git-'))
    await this.#run(top, empty.path, ['init', '--quiet', '--bare', '--template='])
    return await this.#run(top, cwd, [`--git-dir=${empty.path}`, `--work-tree=${top}`, ...args])
  }

  #run(top: string, cwd: string, args: readonly string[]): Promise<string | undefined> {
    const env = Object.fromEntries(Object.entries(process.env).filter(([name]) => !REPOSITORY_VARIABLES.has(name)))
    const options = { cwd, env, signal: this.#signal, timeout: GIT_TIMEOUT_MS, maxBuffer: MAX_GIT_OUTPUT_BYTES }
    const answer = Promise.withResolvers<string | undefined>()
    execFile('git', ['--no-optional-locks', '-c', 'core.fsmonitor=', ...args], options, (error, stdout, stderr) => {
      const isNotIgnored = error?.code === 1 && args.includes('check-ignore')
      if (error === null || isNotIgnored) answer.resolve(stdout)
      else if (this.#signal.aborted) answer.reject(this.#signal.reason)
      else if (error.code === 'ENOENT') answer.resolve(undefined)
      else {
        const why = error.killed === true ? `no answer in ${GIT_TIMEOUT_MS} ms` : stderr.trim() || error.message
        const message = `git cannot say what it ignores in ${top} (${why}): make 'git status' work there`
        answer.reject(new InvalidArgument(message, { cause: error }))
      }
    })
    return answer.promise
  }
}

/** The top of a folder's repository. Without one, the outermost folder that has a .gitignore, as in an unpacked archive. */
function workTreeOf(folder: string): string | undefined {
  const folders = ancestorsOf(folder)
  return folders.find(isRepository) ?? folders.findLast((each) => isFile(join(each, '.gitignore')))
}
