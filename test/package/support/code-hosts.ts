// A laptop with a project, and hosts that have only greenroom.
import { existsSync, globSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished } from 'vitest'
import { hideFolder } from '../../hosts/support/hide-folder.ts'
import { type Machines, startMachines } from '../../hosts/support/machines.ts'
import type { Host } from '../../hosts/support/network.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import { pollSlowly } from '../../support/poll-slowly.ts'
import { type Program, startProgram } from '../../support/program.ts'
import { COMMAND } from './on-node.ts'
import { untilPrinted } from './until-printed.ts'

/** Timeout for a command or a program's next line, in milliseconds on an idle machine. */
export const STEP_MS = 60_000

interface Setup {
  /** From `newWorkspace`. Only the laptop sees it, and works in its folder `app`. */
  readonly workspace: string
  /** A folder with nothing but greenroom installed. It is the hosts' working directory. */
  readonly bare: string
}

interface UpOptions {
  /** Default `--allow-code`. */
  readonly flags?: readonly string[]
  /** More variables. */
  readonly env?: Readonly<Record<string, string>>
}

/** Network namespaces without an outside route, in mesh `studio`. They end with the test. */
export class CodeHosts {
  readonly laptop: Host
  readonly machines: Machines
  readonly #setup: Setup
  readonly #hosts = new Map<string, Host>()
  readonly #members = new Set<string>()
  #invitation: string | undefined

  constructor(names: readonly string[], setup: Setup) {
    this.#setup = setup
    this.machines = startMachines(names.length + 1)
    onTestFinished(() => this.machines[Symbol.dispose]())
    this.laptop = this.machines.hosts[0]!
    for (const [i, name] of names.entries()) this.#hosts.set(name, this.machines.hosts[i + 1]!)
  }

  host(name: string): Host {
    return this.#hosts.get(name)!
  }

  /** Runs `greenroom up` on a host until the laptop sees it. The first host founds the mesh. */
  async up(name: string, { flags = ['--allow-code'], env }: UpOptions = {}): Promise<Program> {
    const { workspace, bare } = this.#setup
    const host = this.host(name)
    const start = async (...args: string[]): Promise<Program> =>
      await startProgram(join(bare, COMMAND), {
        args,
        cwd: bare,
        command: [...host.command, ...hideFolder(workspace)],
        env: { ...this.#env(host), TEST_HOST: name, ...env },
        fromModules: true,
      })
    if (this.#invitation !== undefined && !this.#members.has(name))
      await outputOf(await start('join', this.#invitation))
    this.#members.add(name)
    const peer = await start('up', '--name', name, ...flags)
    await peer.waitForLine(ROOT_IS_UP, STEP_MS)
    if (this.#invitation === undefined) {
      this.#invitation = await outputOf(await start('invite'))
      await this.greenroom('join', this.#invitation)
    }
    await pollSlowly(`the laptop sees ${name}`, async () => (await this.greenroom('members')).includes(name), STEP_MS)
    return peer
  }

  /** Starts the command on the laptop. */
  async start(...args: string[]): Promise<Program> {
    const cwd = join(this.#setup.workspace, 'app')
    // npm hoists it, and pnpm does not. A project without greenroom uses the hosts' command.
    const command = [cwd, this.#setup.workspace, this.#setup.bare]
      .map((folder) => join(folder, COMMAND))
      .find(existsSync)!
    const options = { args, cwd, command: this.laptop.command, env: this.#env(this.laptop), fromModules: true }
    return await startProgram(command, options)
  }

  /** Runs a command on the laptop that must succeed, and returns its stdout. */
  async greenroom(...args: string[]): Promise<string> {
    return await outputOf(await this.start(...args))
  }

  /** Waits until `deployments` on the laptop prints a line that matches. */
  async untilDeployments(pattern: RegExp): Promise<void> {
    await untilPrinted(this.machines, this.laptop, ['deployments', '--mesh', 'studio'], pattern)
  }

  /** The matching paths in a host's state directory. */
  stored(name: string, pattern: string): string[] {
    return globSync(join(this.machines.env(this.host(name))['XDG_STATE_HOME']!, 'greenroom', pattern))
  }

  #env(host: Host): Record<string, string | undefined> {
    return { ...this.machines.env(host), GREENROOM_MESH: 'studio' }
  }
}

async function outputOf(program: Program): Promise<string> {
  const { code } = await program.waitForExit(STEP_MS)
  expect(code, `stderr: ${program.stderr.join('\n')}`).toBe(0)
  return program.stdout.join('\n')
}
