import { expect } from 'vitest'
import type { MeshOptions } from '../../../index.ts'
import { eventually } from '../../support/eventually.ts'
import type { Machines } from './machines.ts'
import type { Host } from './network.ts'
import { GRACE_MS, mesh, type Root, startRoot } from './routes.ts'

/** Starts a program on a host that joins by an invitation of another, with a child named `<name>-child`. */
export async function joinWithChild(
  machines: Machines,
  host: Host,
  inviter: Host,
  options: MeshOptions & { name: string },
): Promise<Root> {
  const join = await machines.greenroom(inviter, 'invite', ...mesh)
  const root = await startRoot(machines, host, { join, ...options })
  await root.spawn(options.name, `${options.name}-child`, { graceMs: GRACE_MS })
  return root
}

/** Expects a program and its child to call another program and its child, each at the first attempt. */
export async function expectCalls(root: Root, from: string, to: string): Promise<void> {
  for (const caller of [`${from}-child`, from])
    for (const callee of [`${to}-child`, to])
      expect(await root.call(caller, 'tryCall', callee), `${caller} calls ${callee}`).toBe('answered')
}

/** Waits until an actor has one connection to another, through this relay or `direct`. */
export async function expectRoute(root: Root, from: string, to: string, relay: string, ms = 20_000): Promise<void> {
  const isSo = async (): Promise<boolean> => (await root.call(from, 'relaysTo', to)).join() === relay
  await eventually(`${from} reaches ${to} by ${relay}`, isSo, ms)
}
