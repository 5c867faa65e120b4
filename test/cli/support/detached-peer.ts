import { mkdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { greenroomWith, type Ran } from './greenroom.ts'

export function envOf(path: string): Record<string, string | undefined> {
  return {
    XDG_RUNTIME_DIR: path,
    XDG_STATE_HOME: join(path, 'state'),
    XDG_CONFIG_HOME: join(path, 'config'),
    GREENROOM_MESH: undefined,
  }
}

/** The command, as if on a machine of its own. */
export function machine(
  parent: string,
  name: string,
): {
  readonly home: string
  readonly path: string
  /** The log of a detached root in the mesh 'studio'. */
  readonly log: string
  readonly run: (...args: string[]) => Promise<Ran>
} {
  const path = join(parent, name)
  mkdirSync(path, { mode: 0o700 })
  const env = envOf(path)
  return {
    home: path,
    path: join(path, `greenroom-${process.getuid?.()}`),
    log: join(path, 'state', 'greenroom', 'studio.kept', 'host-peer.log'),
    run: async (...args) => await greenroomWith(env, ...args),
  }
}

export const ID = '12D3KooWFW5kYHMgiVPGPunibZzPjDKGkHpc2fJZeLKnEcycKerb'

export const listen = ['--listen', '/ip4/127.0.0.1/tcp/0']

/** A line that lets in by the loopback interface, where the peer under test listens. */
export async function inviteBy(theirs: ReturnType<typeof machine>, ...limits: string[]): Promise<string> {
  const log = readFileSync(theirs.log, 'utf8')
  const [address = ''] = /\/ip4\/127\S+/.exec(log) ?? []
  const { stdout, code } = await theirs.run('invite', '--mesh', 'studio', '--address', address, ...limits)
  expect(code).toBe(0)
  return stdout
}
