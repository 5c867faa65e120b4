import { randomBytes } from 'node:crypto'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import { type ProfileName, profiles } from '../../../discovery/records/profile.ts'
import type { Program } from '../../support/program.ts'
import { lastReleaseBuild } from '../../support/last-release.ts'
import { whyNoFirewall } from './firewall.ts'
import { type Machines, startMachines } from './machines.ts'
import { shareSecret } from './member.ts'
import type { Host } from './network.ts'
import { brokenTenures, type Held, type Tenure, tenuresOf } from './tenures.ts'

const PORT = 4001
/** Longer than any lease and grace period. */
const HANDOVER_MS = 2 * profiles.wan.claimLease

export interface Side {
  readonly profile: ProfileName
  readonly isLastRelease?: boolean
}

/** Hosts that share the secret of mesh `hosts`, around a router that can filter. */
export function meshHosts(count: number, skip: (why: string) => never): Machines {
  const machines = startMachines(count)
  const noFirewall = whyNoFirewall(machines.hosts[0]!)
  if (noFirewall !== undefined) {
    machines[Symbol.dispose]()
    skip(noFirewall)
  }
  const folders = machines.hosts.map((host) => machines.env(host)['XDG_RUNTIME_DIR']!)
  shareSecret('hosts', folders, randomBytes(32))
  return machines
}

/** Starts `claiming-program.ts`, and waits until it sees the root named `first`. It joins every host's usual port. */
export async function startClaimant(
  machines: Machines,
  host: Host,
  name: string,
  { profile, isLastRelease }: Side,
  { quorum = ['first'], port = PORT, hasPort = true } = {},
): Promise<Program> {
  const listen = `/ip4/${host.address}/tcp/${port}`
  const options = {
    mesh: 'hosts',
    name,
    profile,
    listen: [hasPort ? listen : '127.0.0.1:0'],
    join: machines.hosts
      .map(({ address }) => `/ip4/${address}/tcp/${PORT}`)
      .filter((other) => !hasPort || other !== listen),
    arbiter: { quorum },
  }
  const program = await machines.start(host, 'test/hosts/fixtures/claiming-program.ts', {
    args: [JSON.stringify(options)],
    env: { LIBRARY_URL: isLastRelease ? pathToFileURL(`${await lastReleaseBuild()}/index.ts`).href : undefined },
  })
  await program.waitForLine('ready', 20_000)
  await meet(program, 'first')
  return program
}

export async function meet(program: Program, name: string): Promise<void> {
  program.type(`meet ${name}`)
  await program.waitForLine(`did meet ${name}`, 20_000)
}

export async function untilHeld(program: Program): Promise<void> {
  await program.waitForLine('"held"', HANDOVER_MS)
}

/** Has one program take the claim, and another wait for it. */
export async function contend(holder: Program, waiter: Program, where: 'root' | 'child' = 'root'): Promise<void> {
  holder.type(where)
  await untilHeld(holder)
  waiter.type('root')
  await waiter.waitForLine('claiming')
}

/** Like {@link untilHandover}, and expects no overlap and a higher token. */
export async function expectHandover(holder: Program, ...successors: Program[]): Promise<[Tenure, Tenure]> {
  const tenures = await untilHandover(holder, ...successors)
  expect(brokenTenures(tenures)).toEqual([])
  return tenures
}

/** Waits until the holder has stopped and a successor has begun. Returns both tenures. */
export async function untilHandover(holder: Program, ...successors: Program[]): Promise<[Tenure, Tenure]> {
  await Promise.any(successors.map(untilHeld))
  await Promise.any([holder.waitForLine(/^lost$/, HANDOVER_MS), holder.waitForExit(HANDOVER_MS)])
  const lines = [holder, ...successors].flatMap(({ stdout }) => stdout.filter((line) => line.startsWith('{')))
  const tenures = tenuresOf(lines.map((line) => JSON.parse(line) as Held))
  expect(tenures).toHaveLength(2)
  return tenures as [Tenure, Tenure]
}
