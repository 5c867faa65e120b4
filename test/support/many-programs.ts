import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Host } from '../hosts/support/network.ts'

/** A root that does nothing but answer each message with its CPU time. */
const PROGRAM = `
import { currentActor, run } from 'greenroom'
import { once } from 'node:events'
await run(async () => {
  process.on('message', () => process.send(process.cpuUsage()))
  process.send(currentActor().addresses)
  await once(process, 'disconnect')
}, { mesh: 'many', profile: 'lan', logLevel: 'warn', ...JSON.parse(process.argv[2]) })
`

/** Writes the program into a folder in which `greenroom` can be imported. */
export function writeIdleProgram(project: string): void {
  writeFileSync(join(project, 'idle.mjs'), PROGRAM)
}

/** Idle programs of the mesh `many`, with profile `lan`. */
export class ManyPrograms implements AsyncDisposable {
  readonly #project: string
  readonly #host: Host | undefined
  readonly #home = mkdtempSync(join(tmpdir(), 'greenroom-many-'))
  readonly #programs: { readonly child: ChildProcess; readonly exited: Promise<unknown> }[] = []
  #seeds: string[] = []
  /** The variables with which a command finds the programs. */
  readonly env = { XDG_RUNTIME_DIR: this.#home, XDG_STATE_HOME: this.#home }
  /** What the programs have logged. */
  stderr = ''

  /**
   * @param project see {@link writeIdleProgram}
   * @param host if given, the programs share no files and listen on its address, as if each had its own machine
   */
  constructor(project: string, host?: Host) {
    this.#project = project
    this.#host = host
    writeFileSync(join(this.#home, 'secret'), 'ab'.repeat(32), { mode: 0o600 })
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
    const host = this.#host
    const home = host ? join(this.#home, String(this.#programs.length)) : this.#home
    mkdirSync(home, { recursive: true, mode: 0o700 })
    const options = host ? { listen: [`/ip4/${host.address}/tcp/0`], join: this.#seeds } : {}
    const node = [process.execPath, '--import', 'greenroom/bundled', 'idle.mjs', JSON.stringify(options)]
    const [command = '', ...args] = [...(host?.command ?? []), ...node]
    const env = { XDG_RUNTIME_DIR: home, XDG_STATE_HOME: home, GREENROOM_SECRET_FILE: join(this.#home, 'secret') }
    const child = spawn(command, args, {
      cwd: this.#project,
      env: { ...process.env, ...env },
      stdio: ['ignore', 'inherit', 'pipe', 'ipc'],
    })
    child.stderr?.on('data', (data) => {
      this.stderr += String(data)
    })
    this.#programs.push({ child, exited: once(child, 'exit') })
    const addresses = await this.#answerOf<string[]>(child)
    if (this.#seeds.length === 0) this.#seeds = addresses.filter((address) => address.includes('/tcp/'))
  }

  async #answerOf<T>(child: ChildProcess): Promise<T> {
    const { exited } = this.#programs.find((program) => program.child === child)!
    const answer = await Promise.race([once(child, 'message'), exited.then(() => undefined)])
    if (answer === undefined) throw new Error(`a program has ended: ${this.stderr}`)
    return answer[0] as T
  }
}
