import { randomBytes } from 'node:crypto'
import { expect } from 'vitest'
import type { MeshOptions } from '../../../index.ts'
import { ROOT_IS_UP } from '../../support/lines.ts'
import type { Program } from '../../support/program.ts'
import type { functions } from '../fixtures/routes-program.ts'
import { openOnly, whyNoFirewall } from './firewall.ts'
import { type Machines, startMachines } from './machines.ts'
import { shareSecret } from './member.ts'
import type { Host } from './network.ts'

export const PORT = 4001
const MESH = 'routes'

type Functions = typeof functions

/** The test's handle on `routes-program.ts`. */
export interface Root {
  readonly program: Program
  /** Runs a function of the program in an actor. */
  call<Name extends keyof Functions>(
    actor: string,
    name: Name,
    ...args: Parameters<Functions[Name]>
  ): Promise<Awaited<ReturnType<Functions[Name]>>>
  /** Starts a child of an actor, and returns its pid. */
  spawn(parent: string, name: string, options?: object): Promise<number>
  /** Ends the program, and expects a clean exit. */
  stop(): Promise<void>
}

/** Two hosts of one mesh, whose firewalls open only {@link PORT}. */
export function firewalledHosts(skip: (why: string) => never): Machines {
  const machines = startMachines(2)
  const noFirewall = whyNoFirewall(machines.hosts[0]!)
  if (noFirewall !== undefined) {
    machines[Symbol.dispose]()
    skip(noFirewall)
  }
  for (const host of machines.hosts) openOnly(host, PORT)
  const folders = machines.hosts.map((host) => machines.env(host)['XDG_RUNTIME_DIR']!)
  shareSecret(MESH, folders, randomBytes(32))
  return machines
}

export async function startRoot(machines: Machines, host: Host, options: MeshOptions): Promise<Root> {
  const program = await machines.start(host, 'test/hosts/fixtures/routes-program.ts', {
    args: [JSON.stringify({ mesh: MESH, ...options })],
  })
  await program.waitForLine('ready', 20_000)
  let sent = 0
  const send = (...request: unknown[]): number => {
    program.type(JSON.stringify([++sent, ...request]))
    return sent
  }
  const call: Root['call'] = async (...request): Promise<never> => {
    const line = await program.waitForLine(`{"id":${send(...request)},`, 60_000)
    const { value, error } = JSON.parse(line) as { value: never; error?: string }
    if (error !== undefined) throw new Error(error)
    return value
  }
  return {
    program,
    call,
    spawn: async (parent, name, how = {}) => {
      send(parent, 'keepChild', name, how)
      return await call(parent, 'pidOf', name)
    },
    stop: async () => {
      program.endInput()
      expect(await program.waitForExit(), `stderr: ${program.stderr.join('\n')}`).toEqual({ code: 0, signal: null })
    },
  }
}

/** Runs `greenroom up` on {@link PORT}. */
export async function startUp(machines: Machines, host: Host, ...flags: string[]): Promise<Program> {
  const up = await machines.start(host, 'cli/index.ts', {
    args: ['up', '--mesh', MESH, '--name', `up${host.number}`, ...flags],
  })
  await up.waitForLine(ROOT_IS_UP, 20_000)
  return up
}

/** Stops a process until disposal. To its peers it looks like a process that computes. */
export function freeze(pid: number): Disposable {
  process.kill(pid, 'SIGSTOP')
  return { [Symbol.dispose]: () => void process.kill(pid, 'SIGCONT') }
}

/** The command-line flags that select this mesh. */
export const mesh = ['--mesh', MESH]
/** On a loaded machine, the default grace period ends with a warning. */
export const GRACE_MS = 30_000
