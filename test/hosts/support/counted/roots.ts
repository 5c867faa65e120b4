// Real roots of a compiled build, as members of a counted mesh.
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { ProfileName } from '../../../../discovery/records/profile.ts'
import { asPackage } from '../../../package/support/builds.ts'
import type { Release } from '../../../support/last-release.ts'
import { Root, writeRootProgram } from '../many-roots.ts'
import type { Host } from '../network.ts'
import { CountedMesh, type Member } from './mesh.ts'

export interface RootMember extends Member {
  readonly root: Root
}

/**
 * Makes a mesh with room for this many roots, and leaves its removal to `stack`.
 *
 * @param release default: this build
 */
export async function openRoots(
  stack: AsyncDisposableStack,
  hosts: number,
  profile: ProfileName,
  release?: Release,
): Promise<CountedMesh<RootMember>> {
  const project = mkdtempSync(join(tmpdir(), 'greenroom-roots-'))
  stack.defer(() => rmSync(project, { recursive: true, force: true }))
  mkdirSync(join(project, 'node_modules'))
  symlinkSync((await asPackage(release)).folder, join(project, 'node_modules/greenroom'))
  writeFileSync(join(project, 'package.json'), JSON.stringify({ type: 'module' }))
  writeFileSync(join(project, 'secret'), 'ab'.repeat(32), { mode: 0o600 })
  writeRootProgram(project)
  return stack.use(new CountedMesh(hosts, (host, seed) => startRoot(project, profile, host, seed)))
}

async function startRoot(project: string, profile: ProfileName, host: Host, seed?: Host): Promise<RootMember> {
  const own = join(project, String(host.number))
  mkdirSync(own, { mode: 0o700 })
  const env = {
    XDG_RUNTIME_DIR: own,
    XDG_STATE_HOME: own,
    GREENROOM_MESH: 'counted',
    GREENROOM_SECRET_FILE: join(project, 'secret'),
  }
  const root = new Root(project, host, env, { profile, ...(seed && { join: [`${seed.address}:4001`] }) })
  await root.ready()
  return {
    root,
    name: root.name,
    host,
    pid: root.pid,
    kill: async () => {
      root.kill()
      await root.exited
    },
    untilMembers: (names) => root.ask('untilRoots', names),
    removed: async () => (await root.ask('removed')).map(([name]) => name),
    gossipSent: async () => (await root.ask('gossip')).sent,
    setTag: (tag) => root.ask('setTag', tag),
    subscribe: (topic) => root.ask('subscribe', topic),
    publish: (topic) => root.ask('publish', topic),
    untilReceived: (count) => root.ask('untilReceived', count),
  }
}
