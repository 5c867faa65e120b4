import type { MeshOptions } from '../../../../index.ts'
import { GREENROOM, Session } from '../../../features/debug/support/session.ts'
import { ROOT_IS_UP } from '../../../support/lines.ts'
import { pollSlowly } from '../../../support/poll-slowly.ts'
import type { Program } from '../../../support/program.ts'
import { type Machines, startMachines } from '../../support/machines.ts'
import type { Host } from '../../support/network.ts'
import { isRelayedRun, relayAllRoutes } from '../../support/relayed.ts'

/** Timeout for a command or a program's next line, in milliseconds on an idle machine. */
export const STEP_MS = 45_000
export const CLIENT = 'test/hosts/relayed/fixtures/client.ts'

/** The machines `hub` and `laptop`, and others by name, in mesh `star`. Disposal ends their processes. */
export class NamedMachines implements Disposable {
  readonly machines: Machines
  readonly #names: readonly string[]

  constructor(...others: string[]) {
    this.#names = ['hub', 'laptop', ...others]
    this.machines = startMachines(this.#names.length)
  }

  host(name: string): Host {
    return this.machines.hosts[this.#names.indexOf(name)]!
  }

  /** Runs `greenroom up` on the hub, and lets all other machines but `guest` join. Returns the hub's root. */
  async open(...flags: string[]): Promise<Program> {
    const hub = await this.up('hub', ...flags)
    const invitation = await this.on('hub', 'invite')
    const members = this.#names.filter((name) => name !== 'hub' && name !== 'guest')
    await Promise.all(members.map(async (name) => await this.on(name, 'join', invitation)))
    return hub
  }

  /** Runs `greenroom up` on a machine, until the hub lists it. */
  async up(name: string, ...flags: string[]): Promise<Program> {
    const root = await this.command(name, 'up', '--name', name, ...flags)
    await root.waitForLine(ROOT_IS_UP, STEP_MS)
    if (name !== 'hub') await this.untilListed(name)
    return root
  }

  /** Runs `depot.ts` on the machine `depot`, until the hub lists its child. */
  async startDepot(options: MeshOptions = {}): Promise<Program> {
    const depot = await this.start('depot', 'test/hosts/relayed/fixtures/depot.ts', JSON.stringify(options))
    await depot.waitForLine('ready', STEP_MS)
    await this.untilListed('till')
    return depot
  }

  async untilListed(actor: string): Promise<void> {
    const isListed = async (): Promise<boolean> =>
      (await this.on('hub', 'actors', '--json')).includes(JSON.stringify(actor))
    await pollSlowly(`the hub lists ${actor}`, isListed, STEP_MS)
  }

  /** Starts a file of this project on a machine. */
  async start(name: string, file: string, ...args: string[]): Promise<Program> {
    return await this.machines.start(this.host(name), file, { args, env: this.#env() })
  }

  async command(name: string, ...args: string[]): Promise<Program> {
    return await this.start(name, 'cli/index.ts', ...args)
  }

  /** Runs a command on a machine, and returns its stdout. @throws Error if it fails */
  async on(name: string, ...args: string[]): Promise<string> {
    const program = await this.command(name, ...args)
    const { code } = await program.waitForExit(STEP_MS)
    const output = program.stdout.join('\n')
    if (code !== 0) throw new Error(`greenroom ${args.join(' ')} has failed:\n${output}\n${program.stderr.join('\n')}`)
    return output
  }

  /** Runs a command on the laptop. */
  async greenroom(...args: string[]): Promise<string> {
    return await this.on('laptop', ...args)
  }

  /** Runs a command in a terminal of a machine. */
  terminal(name: string, ...args: string[]): Session {
    const host = this.host(name)
    const variables = Object.entries({ ...this.machines.env(host), ...this.#env() })
    const env = variables.flatMap(([key, value]) => (value === undefined ? [] : `${key}=${value}`))
    return new Session(this.machines.directory, [...host.command, 'env', ...env, ...GREENROOM, ...args])
  }

  [Symbol.dispose](): void {
    this.machines[Symbol.dispose]()
  }

  #env(): Record<string, string> {
    return { GREENROOM_MESH: 'star', GREENROOM_STORE: `sqlite:${this.machines.directory}/store.db` }
  }
}

/** Machines that reach each other only through the hub, which is 80 ms from each. */
export class Star extends NamedMachines {
  constructor(...others: string[]) {
    super(...others)
    if (!isRelayedRun()) relayAllRoutes(this.machines.network.router)
  }
}
