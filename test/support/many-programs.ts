import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fixtureScript } from './fixture-source.ts'

const PROGRAM = fixtureScript(new URL('fixtures/idle-root.ts', import.meta.url))

/** Writes the program into a folder in which `greenroom` can be imported. */
export function writeIdleProgram(project: string): void {
  writeFileSync(join(project, 'idle.mjs'), PROGRAM)
}

/** Idle programs of the mesh `many`, with profile `lan`. */
export class ManyPrograms implements AsyncDisposable {
  readonly #project: string
  readonly #home = mkdtempSync(join(tmpdir(), 'greenroom-many-'))
  readonly #programs: { readonly child: ChildProcess; readonly exited: Promise<unknown> }[] = []
  /** The variables with which a command finds the programs. */
  readonly env = { XDG_RUNTIME_DIR: this.#home, XDG_STATE_HOME: this.#home }
  /** What the programs have logged. */
  stderr = ''

  /** @param project see {@link writeIdleProgram} */
  constructor(project: string) {
    this.#project = project
  }

  /** Starts more programs, each when the one before has joined. */
  async start(count: number): Promise<void> {
    for (let started = 0; started < count; started++) await this.#startOne()
  }

  /** The CPU time of all programs and their threads so far, in milliseconds. */
  async cpuMs(): Promise<number> {
    const usages = this.#programs.map(async ({ child }) => {
      child.send('cpu')
      return await this.#answerOf<NodeJS.CpuUsage>(child)
    })
    return (await Promise.all(usages)).reduce((sum, { user, system }) => sum + (user + system) / 1_000, 0)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const { child } of this.#programs) if (child.connected) child.disconnect()
    await Promise.all(this.#programs.map(({ exited }) => exited))
    rmSync(this.#home, { recursive: true, force: true })
  }

  async #startOne(): Promise<void> {
    const child = spawn(process.execPath, ['--import', 'greenroom/bundled', 'idle.mjs'], {
      cwd: this.#project,
      env: { ...process.env, ...this.env },
      stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
    })
    child.stderr?.on('data', (data) => {
      this.stderr += String(data)
    })
    this.#programs.push({ child, exited: once(child, 'exit') })
    await this.#answerOf(child)
  }

  async #answerOf<T>(child: ChildProcess): Promise<T> {
    const { exited } = this.#programs.find((program) => program.child === child)!
    const answer = await Promise.race([once(child, 'message'), exited.then(() => undefined)])
    if (answer === undefined) throw new Error(`a program has ended: ${this.stderr}`)
    return answer[0] as T
  }
}
