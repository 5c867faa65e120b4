import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { expect } from 'vitest'
import type { MeshOptions } from '../../../index.ts'
import { failureOf } from '../../support/failure-of.ts'
import type { Program } from '../../support/program.ts'
import type { Machines } from './machines.ts'
import type { Host } from './network.ts'
import { GRACE_MS, mesh, startRoot } from './routes.ts'

/** Longer than a placed actor's heartbeat timeout in profile `loopback`. */
const HICCUP_MS = 4_000

/** The profile that a new program takes on a host. */
export async function profileOn(machines: Machines, host: Host, options: MeshOptions = {}): Promise<string> {
  const root = await startRoot(machines, host, { name: 'probe', ...options })
  const profile = await root.call('probe', 'profile')
  await root.stop()
  return profile
}

/** Leaves a host's files without the mesh's profile, as the first releases have stored them. */
export function forgetProfile(machines: Machines, host: Host): void {
  rmSync(join(machines.env(host)['XDG_STATE_HOME']!, 'greenroom', 'routes.kept', 'profile'))
}

/** Runs a program on the second host with a worker on `up1`, and expects both to have the profile and outlast a hiccup. */
export async function expectWorkerOutlastsHiccup(machines: Machines, profile: string): Promise<void> {
  const [server, laptop] = machines.hosts as [Host, Host]
  const program = await startRoot(machines, laptop, { name: 'laptop' })
  const pid = await program.spawn('laptop', 'worker', { on: 'up1', graceMs: GRACE_MS })
  machines.network.split([server], [laptop])
  await delay(HICCUP_MS)
  machines.network.heal()
  expect(await program.call('worker', 'pid')).toBe(pid)
  expect([await program.call('laptop', 'profile'), await program.call('worker', 'profile')]).toEqual([profile, profile])
  await program.stop()
}

export async function serveEntities(machines: Machines, host: Host, store: string): Promise<Program> {
  const program = await machines.start(host, 'test/hosts/fixtures/ledger-host.ts', {
    env: { GREENROOM_STORE: store },
  })
  await program.waitForLine('ready', 20_000)
  return program
}

/** What a subcommand of `greenroom entities` says when it fails. */
export async function entitiesFailure(machines: Machines, host: Host, ...args: string[]): Promise<string> {
  const failure = await failureOf(machines.greenroom(host, 'entities', ...args, ...mesh), 20_000)
  return String((failure as { stderr?: unknown }).stderr)
}
