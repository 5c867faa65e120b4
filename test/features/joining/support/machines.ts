import { randomBytes } from 'node:crypto'
import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { currentActor, joinMesh } from '../../../../index.ts'
import { type Member, shareSecret, startMember } from '../../../hosts/support/member.ts'

export const listen = ['/ip4/127.0.0.1/tcp/0']

/** Machines with nothing in common but the secret of a mesh. */
export function machines(
  parent: string,
  count: number,
): { readonly paths: readonly string[]; readonly secret: Uint8Array } {
  const paths = Array.from({ length: count }, (_, i) => join(parent, `machine${i}`))
  for (const path of paths) mkdirSync(path, { mode: 0o700 })
  const secret = new Uint8Array(randomBytes(32))
  shareSecret('hosts', paths, secret)
  return { paths, secret }
}

/** Runs this process as a root on a machine. */
export async function operate(path: string, act: () => Promise<void>): Promise<void> {
  await on(path, async () => {
    await using _mesh = await joinMesh({ mesh: 'hosts', name: 'operator', listen })
    await act()
  })
}

/** Has this process look for its files as on a machine. */
export async function on(path: string, act: () => Promise<void>): Promise<void> {
  const before = { ...process.env }
  Object.assign(process.env, { XDG_RUNTIME_DIR: path, XDG_STATE_HOME: join(path, 'state') })
  try {
    await act()
  } finally {
    process.env = before
  }
}

export const directoryOf = (path: string): string => join(path, `greenroom-${process.getuid?.()}`, 'hosts')

export const secretOf = (path: string): Buffer => readFileSync(join(directoryOf(path), 'secret'))

export async function startOn(
  runtimeDir: string,
  name: string,
  actors: string[] = [],
  allowSpawn = false,
): Promise<Member> {
  const join = currentActor().addresses.filter((address) => address.includes('/tcp/'))
  const identity = 'kept'
  return await startMember({ name, runtimeDir, actors, startMethod: 'process', identity, listen, join, allowSpawn })
}

export async function sees(member: Member, name: string): Promise<boolean> {
  return (await member.sight()).actors.some((actor) => actor.name === name)
}
