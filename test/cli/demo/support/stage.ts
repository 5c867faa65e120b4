import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Browser } from 'playwright-core'
import { type Machines, startMachines } from '../../../hosts/support/machines.ts'
import type { Host } from '../../../hosts/support/network.ts'
import { COMMAND } from '../../../package/support/on-node.ts'
import { launchBrowser } from '../../../support/browser.ts'
import { fixtureSource } from '../../../support/fixture-source.ts'
import { newProject } from '../../../support/installed.ts'
import { ROOT_IS_UP } from '../../../support/lines.ts'
import { type Program, startProgram, stopWithTest } from '../../../support/program.ts'

/** Timeout for a step, in milliseconds on an idle machine. */
export const STEP_MS = 60_000

/** Machines with the installed package and host names of their own, in mesh `studio`. They end with the test. */
export class Stage implements Disposable {
  readonly machines: Machines
  /** The value of `BROWSER` for later commands. */
  opener: string | undefined
  readonly #names: readonly string[]
  readonly #project: string

  /** There is also a machine named `laptop`. */
  static async open(...names: string[]): Promise<Stage> {
    return new Stage(['laptop', ...names], await newProject())
  }

  private constructor(names: readonly string[], project: string) {
    this.#names = names
    this.#project = project
    this.machines = startMachines(names.length)
    stopWithTest(() => this[Symbol.dispose]())
  }

  /** For a script, which has no test to end with. */
  [Symbol.dispose](): void {
    this.machines[Symbol.dispose]()
    rmSync(this.#project, { recursive: true, force: true })
  }

  host(name: string): Host {
    return this.machines.hosts[this.#names.indexOf(name)]!
  }

  /** A machine's working, home and temporary folder. It begins empty. */
  folder(name: string): string {
    const folder = join(this.machines.directory, name)
    mkdirSync(folder, { recursive: true })
    return folder
  }

  pids(...names: string[]): number[] {
    return names.flatMap((name) => this.machines.network.pidsOn(this.host(name))).toSorted((a, b) => a - b)
  }

  plug(name: string, state: 'up' | 'down'): void {
    this.machines.network.plug(this.host(name), state)
  }

  /** Copies a fixture to where it imports the installed package, and returns that path. */
  fixture(name: string): string {
    const path = join(this.#project, `${name}.ts`)
    writeFileSync(path, fixtureSource(new URL(`../fixtures/${name}.ts`, import.meta.url), 'greenroom'))
    return path
  }

  /** Starts the command, or another file, on a machine without a display. */
  async start(name: string, args: readonly string[], file = join(this.#project, COMMAND)): Promise<Program> {
    const host = this.host(name)
    const folder = this.folder(name)
    const noDisplay = { DISPLAY: undefined, WAYLAND_DISPLAY: undefined, BROWSER: this.opener }
    return await startProgram(file, {
      args,
      cwd: folder,
      command: [...host.command, 'unshare', '--uts', 'sh', '-c', 'hostname "$0" && exec "$@"', name],
      env: { ...this.machines.env(host), ...noDisplay, GREENROOM_MESH: 'studio', HOME: folder, TMPDIR: folder },
      fromModules: true,
    })
  }

  /** Runs a command that must succeed, and returns its stdout. */
  async greenroom(name: string, ...args: string[]): Promise<string> {
    const program = await this.start(name, args)
    const { code } = await program.waitForExit(STEP_MS)
    if (code !== 0) throw new Error(`greenroom ${args[0]} has failed on ${name}: ${program.stderr.join('\n')}`)
    return program.stdout.join('\n')
  }

  async up(name: string, flags: readonly string[], file?: string): Promise<Program> {
    const root = await this.start(name, ['up', ...flags], file)
    await root.waitForLine(ROOT_IS_UP, STEP_MS)
    return root
  }

  /** Lets all other machines join this one's mesh. */
  async inviteAll(founder: string): Promise<void> {
    const invitation = await this.greenroom(founder, 'invite')
    for (const name of this.#names) if (name !== founder) await this.greenroom(name, 'join', invitation)
  }

  async launchBrowser(): Promise<Browser> {
    const wrapper = join(this.machines.directory, 'chromium')
    writeFileSync(wrapper, `#!/bin/sh\nexec ${this.host('laptop').command.join(' ')} chromium "$@"\n`, { mode: 0o700 })
    return await launchBrowser([], wrapper)
  }
}
