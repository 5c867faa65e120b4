import { afterEach, beforeEach } from 'vitest'
import { groupMembers, type JoinedMesh, joinMesh } from '../../../../index.ts'
import { profiles } from '../../../../discovery/records/profile.ts'
import { placementTimes } from '../../../../nursery/placement/placement-times.ts'
import { eventually } from '../../../support/eventually.ts'
import { isAlive } from '../../../support/process-watcher.ts'
import { type Program, startProgram } from '../../../support/program.ts'
import { placed } from '../../fixtures/placed.ts'

const program = new URL('../../fixtures/host-program.ts', import.meta.url)
const ownerProgram = new URL('../../fixtures/owner-program.ts', import.meta.url)

export const modules = [placed]
export const { lostAfterMs } = placementTimes(profiles.loopback)
export const swift = { strategy: 'one-for-one', backoff: { firstMs: 1 } } as const

type ResidentRoot = Program & { readonly id: string }

let mesh: JoinedMesh
const running: Program[] = []

/** Makes this process a root of the hosts' mesh during each test, and stops the hosts afterwards. */
export function useOwner(): void {
  beforeEach(async () => {
    mesh = await joinMesh({ mesh: 'placement', name: 'owner', logLevel: 'error' })
  })

  afterEach(async () => {
    await mesh.leave()
    for (const root of running) root.kill('SIGTERM')
    for (const root of running.splice(0)) await root.waitForExit()
  })
}

/** Replaces this process's root. */
export async function rejoin(options: Parameters<typeof joinMesh>[0]): Promise<void> {
  await mesh.leave()
  mesh = await joinMesh({ mesh: 'placement', ...options })
}

/** Starts a host without waiting for it. */
export async function startHostProgram(name: string): Promise<Program> {
  const root = await startProgram(program, { args: [JSON.stringify({ allowSpawn: true, name })] })
  running.push(root)
  return root
}

/** Starts hosts, and waits until they are known here. */
export async function startHosts<N extends string>(...names: N[]): Promise<Record<N, ResidentRoot>> {
  const started: [string, ResidentRoot][] = []
  for (const name of names) {
    const root = await startHostProgram(name)
    const [, id = ''] = /^up (\S+)/.exec(await root.waitForLine(/^up/)) ?? []
    started.push([name, Object.assign(root, { id })])
  }
  await eventually('the hosts are known', () =>
    started.every(([, { id }]) => groupMembers('greenroom:hosts').some((member) => member.id === id)),
  )
  return Object.fromEntries(started) as Record<N, ResidentRoot>
}

/** Starts a root that places an actor on the host `alpha`. */
export async function startOwner(): Promise<{ owner: Program; pid: number }> {
  const owner = await startProgram(ownerProgram, { args: ['alpha'] })
  const [, pid] = /^placed (\d+)/.exec(await owner.waitForLine(/^placed/)) ?? []
  return { owner, pid: Number(pid) }
}

export async function eventuallyGone(pid: number, ms = 3_000): Promise<void> {
  await eventually(`process ${pid} is gone`, () => !isAlive(pid), ms)
}
