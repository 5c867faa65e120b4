// Hosts that come and go, a laptop that deploys to them, and a client that calls them.
import { mkdir, mkdtemp, realpath, rm, symlink } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFailed, onTestFinished } from 'vitest'
import type { DeploymentRow } from '../../../../deploy/status/deployment-rows.ts'
import { hideFolder } from '../../../hosts/support/hide-folder.ts'
import { type Machines, startMachines } from '../../../hosts/support/machines.ts'
import type { Host } from '../../../hosts/support/network.ts'
import { eventually } from '../../../support/eventually.ts'
import { newProject } from '../../../support/installed.ts'
import { ROOT_IS_UP } from '../../../support/lines.ts'
import { isAlive } from '../../../support/process-watcher.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { STEP_MS } from '../code-hosts.ts'
import { COMMAND } from '../on-node.ts'
import { untilPrinted } from '../until-printed.ts'
import { writeFiles } from '../workspace.ts'

/** Timeout for a command that changes every host, in milliseconds on an idle machine. */
export const ROLLOUT_MS = 3 * STEP_MS
/** The factor for the waits of deployments. Several hosts on one machine are too slow for a smaller one. */
export const FLEET_WAIT_SCALE = 0.5

interface TimelineEvent {
  readonly at: number
  readonly text: string
  readonly program?: Program
}

/** Network namespaces without an outside route. They end with the test, and a failed test prints what has happened. */
export class Fleet {
  readonly machines: Machines
  /** The laptop's working directory. No host can see it. */
  readonly workspace: string
  /** A folder with nothing but greenroom installed. */
  readonly #bare: string
  readonly #machinesByName = new Map<string, Host>()
  /** The hosts that have joined and were not removed. */
  readonly #hosts = new Map<string, { readonly tag: string; readonly root: Program }>()
  readonly #timeline: TimelineEvent[] = []

  private constructor(machines: Machines, workspace: string, bare: string) {
    this.machines = machines
    this.workspace = workspace
    this.#bare = bare
    onTestFailed(() => console.log(this.#describeTimeline()))
  }

  /** @param size the machines that the test will ever use, besides the laptop and the client */
  static async create(size: number): Promise<Fleet> {
    const bare = await newProject()
    onTestFinished(() => rm(bare, { recursive: true, force: true }))
    const workspace = await realpath(await mkdtemp(join(tmpdir(), 'greenroom-workspace-')))
    onTestFinished(() => rm(workspace, { recursive: true, force: true }))
    const machines = startMachines(size + 2)
    onTestFinished(() => machines[Symbol.dispose]())
    return new Fleet(machines, workspace, bare)
  }

  /** A new name gets an empty machine. */
  machine(name: string): Host {
    const machine = this.#machinesByName.get(name) ?? this.machines.hosts[this.#machinesByName.size]!
    this.#machinesByName.set(name, machine)
    return machine
  }

  /** The names of the hosts, the oldest first. @param tag default any */
  hosts(tag?: string): string[] {
    return [...this.#hosts].filter(([, host]) => host.tag === (tag ?? host.tag)).map(([name]) => name)
  }

  pidsOn(name: string): number[] {
    return this.machines.network.pidsOn(this.machine(name)).filter(isAlive)
  }

  /** Starts the first host. It is the only one that the laptop and the client are ever told of. */
  async found(name: string): Promise<void> {
    await this.#up(name, 'web')
    const invitation = await this.#invite()
    for (const member of ['laptop', 'client']) await outputOf(await this.#startCommand(member, ['join', invitation]))
  }

  /** Starts an empty host, with one command. */
  async add(name: string, tag = 'web'): Promise<void> {
    await this.#up(name, tag, '--join', await this.#invite())
  }

  /** Starts a host that was stopped or killed. Its runtime files are gone, as after a reboot. */
  async boot(name: string): Promise<void> {
    const runtime = this.machines.env(this.machine(name))['XDG_RUNTIME_DIR']!
    await rm(join(runtime, `greenroom-${process.getuid?.()}`), { recursive: true })
    await this.#up(name, this.#hosts.get(name)!.tag)
  }

  /** Signals only the root. Its deployments must end with it. */
  async stop(name: string, signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    this.note(`${signal} to the root of ${name}`)
    const { root } = this.#hosts.get(name)!
    root.kill(signal)
    await root.waitForExit(STEP_MS)
    await eventually(`no process is left on ${name}`, () => this.pidsOn(name).length === 0)
  }

  async kill(name: string): Promise<void> {
    this.note(`SIGKILL to all of ${name}`)
    await eventually(`no process is left on ${name}`, () => {
      this.machines.network.killProcesses(this.machine(name))
      return this.pidsOn(name).length === 0
    })
  }

  /** Unplugs a host that is down, for good. */
  remove(name: string): void {
    this.note(`${name} is gone for good`)
    this.machines.network.plug(this.machine(name), 'down')
    this.#hosts.delete(name)
  }

  /** Starts a command on the laptop. */
  async start(...args: string[]): Promise<Program> {
    const command = await this.#startCommand('laptop', args)
    this.note(`laptop$ greenroom ${args.join(' ')}`, { program: command })
    return command
  }

  /** Runs a command on the laptop that must succeed, and returns its stdout. */
  async greenroom(...args: string[]): Promise<string> {
    return await outputOf(await this.start(...args))
  }

  async deployments(): Promise<DeploymentRow[]> {
    return JSON.parse(await outputOf(await this.#startCommand('laptop', ['deployments', '--json']))) as DeploymentRow[]
  }

  /** Waits until `deployments` on the laptop prints a line that matches. */
  async untilDeployments(pattern: RegExp): Promise<void> {
    await untilPrinted(this.machines, this.machine('laptop'), ['deployments', '--mesh', 'studio'], pattern)
  }

  /** Makes a folder of the workspace a project that can import greenroom. Returns its path. */
  async linkProject(name: string): Promise<string> {
    const folder = join(this.workspace, name)
    await mkdir(folder)
    await symlink(join(this.#bare, 'node_modules'), join(folder, 'node_modules'))
    await writeFiles(folder, { 'package.json': JSON.stringify({ name, type: 'module' }) })
    return folder
  }

  /** Runs the `main.js` of these files on the client. */
  async startClient(files: Record<string, string>): Promise<Program> {
    const cwd = await this.linkProject('client')
    await writeFiles(cwd, files)
    const { command } = this.machine('client')
    return await startProgram('main.js', { cwd, command, env: this.#env('client'), fromModules: true })
  }

  /** Adds an event to the timeline, with all that its program will print. */
  note(text: string, details: Partial<TimelineEvent> = {}): void {
    this.#timeline.push({ at: Date.now(), text, ...details })
  }

  async #invite(): Promise<string> {
    return await outputOf(await this.#startCommand(this.hosts().at(-1)!, ['invite']))
  }

  async #up(name: string, tag: string, ...flags: string[]): Promise<void> {
    // The namespaces share one host name.
    const root = await this.#startCommand(name, ['up', ...flags, '--tag', tag, '--allow-code', '--name', name])
    this.note(`${name}$ greenroom up`, { program: root })
    await root.waitForLine(ROOT_IS_UP, STEP_MS)
    this.#hosts.set(name, { tag, root })
  }

  async #startCommand(name: string, args: readonly string[]): Promise<Program> {
    const { command } = this.machine(name)
    const place =
      name === 'laptop'
        ? { cwd: this.workspace, command }
        : { cwd: this.#bare, command: [...command, ...hideFolder(this.workspace)] }
    return await startProgram(join(this.#bare, COMMAND), { ...place, args, env: this.#env(name), fromModules: true })
  }

  #env(name: string): Record<string, string | undefined> {
    return { ...this.machines.env(this.machine(name)), GREENROOM_MESH: 'studio', TEST_HOST: name }
  }

  #describeTimeline(): string {
    const inOrder = this.#timeline.toSorted((a, b) => a.at - b.at)
    const events = inOrder.map(({ at, text, program }) => {
      const output = program === undefined ? [] : [...program.stdout, ...program.stderr]
      return [`${new Date(at).toISOString()} ${text}`, ...output].join('\n    ')
    })
    return events.join('\n')
  }
}

async function outputOf(program: Program): Promise<string> {
  const { code } = await program.waitForExit(ROLLOUT_MS)
  expect(code, `stderr: ${program.stderr.join('\n')}`).toBe(0)
  return program.stdout.join('\n')
}
