import { execFileSync } from 'node:child_process'
import type { UpReport } from '../../../cli/commands/up.ts'
import { eventually } from '../../support/eventually.ts'
import type { Program } from '../../support/program.ts'
import type { Machines } from './machines.ts'
import type { Host } from './network.ts'

export const MESH = ['--mesh', 'studio']

export interface ResidentRoot extends UpReport {
  readonly program: Program
  stop(signal?: NodeJS.Signals): Promise<void>
}

/** Runs `greenroom up` on a host until it is stopped. */
export async function up(machines: Machines, host: Host, ...args: string[]): Promise<ResidentRoot> {
  const program = await machines.start(host, 'cli/index.ts', {
    args: ['up', ...MESH, '--profile', 'loopback', '--json', ...args],
  })
  await program.waitForLine(/^(\{.*)?\}$/, 30_000)
  const stop = async (signal: NodeJS.Signals = 'SIGTERM'): Promise<void> => {
    program.kill(signal)
    await program.waitForExit()
  }
  return { ...(JSON.parse(program.stdout.join('\n')) as UpReport), program, stop }
}

/** The same host and files under another host name. */
export function named(host: Host, name: string): Host {
  return { ...host, command: [...host.command, 'unshare', '--uts', 'sh', '-ec', `hostname ${name}; exec "$@"`, 'sh'] }
}

/** Runs `ip` on a host. */
export function ip({ command: [program = '', ...prefix] }: Host, line: string): void {
  execFileSync(program, [...prefix, 'ip', ...line.split(' ')])
}

/** Waits until exactly these roots are listed on a host, and answer. */
export async function expectRoots(machines: Machines, host: Host, names: readonly string[]): Promise<void> {
  const isListed = async (): Promise<boolean> => {
    const text = await machines.greenroom(host, 'members', ...MESH, '--json')
    const members = JSON.parse(text) as { name: string; health: string }[]
    const seen = members.map(({ name, health }) => (health === 'up' ? name : health))
    return seen.toSorted().join() === names.toSorted().join()
  }
  await eventually(`the roots are ${names.join(', ')}`, isListed, 20_000)
}
