// What a machine remembers of its mesh's stores. Each kind has a file of its own, because several processes write them.
import { hash } from 'node:crypto'
import { join } from 'node:path'
import { meshPaths } from '../../discovery/admission/mesh-paths.ts'
import { groupOfKind } from '../../discovery/records/overflow.ts'
import { readLine, writeLine } from '../../discovery/seeds/kept-values.ts'
import { GreenroomError } from '../../node/errors/errors.ts'
import { readEnv } from '../../node/input/environment.ts'
import type { FeatureHooks, StartingActor } from '../../nursery/runtime/feature.ts'
import { storeIdOf } from './store-group.ts'

/** The kinds whose stores a root remembers. It ignores further ones. @limit Internal */
const MAX_REMEMBERED_KINDS = 4_096

/** Has a root remember the store of each replica that it sees, since its machine may have to take over from that one. */
export function rememberStores({ options, teardown }: StartingActor): NonNullable<FeatureHooks['onDiscovery']> {
  const seen = new Map<string, string>()
  let writes = Promise.resolve()
  return (discovery) => {
    if (options.files === undefined) return
    teardown.add(async () => await writes)
    discovery.onEvent((event) => {
      if (event.type !== 'up' && event.type !== 'updated') return
      const id = storeIdOf(event.record)
      if (!isLasting(id)) return
      for (const kind of event.record.modules) {
        const isNews = seen.has(kind) ? seen.get(kind) !== id : seen.size < MAX_REMEMBERED_KINDS
        if (!isNews || !event.record.meta.groups!.includes(groupOfKind(kind))) continue
        seen.set(kind, id)
        writes = writes.then(() => discovery.scope.run(remember, options.mesh, kind, id))
      }
    })
  }
}

/** Whether a value is the id of a store that outlasts its program, as `memory:` does not. */
export function isLasting(id: unknown): id is string {
  return typeof id === 'string' && /^(?!memory-)[\w-]{1,64}$/.test(id)
}

/** Returns the id of a kind's last store, or an empty string. */
export async function recall(mesh: string, kind: string): Promise<string> {
  return (await Promise.all(filesOf(mesh, kind).map(readLine))).find(Boolean) ?? ''
}

async function remember(mesh: string, kind: string, id: string): Promise<void> {
  if (id !== (await recall(mesh, kind))) await writeLine(filesOf(mesh, kind), id)
}

/** The id of the resident root's store, or an empty string, and whether that root was started with this URL. */
export async function recallHostStore(mesh: string, url: string): Promise<{ id: string; isOfUrl: boolean }> {
  const [digest, id = ''] = (await readLine(join(meshPaths(mesh).kept, 'host-store'))).split(' ')
  return { id, isOfUrl: digest === hash('sha256', url, 'base64') }
}

export async function rememberHostStore(mesh: string, url: string, id: string): Promise<void> {
  await writeLine([join(meshPaths(mesh).kept, 'host-store')], `${hash('sha256', url, 'base64')} ${id}`)
}

/**
 * Refuses to give up a store, unless the operator has named it. So a variable that is left in place allows no later change.
 *
 * @throws GreenroomError `STORE_MISMATCH`
 */
export function requireReplaced(former: string, problem: string): void {
  if (`,${readEnv('GREENROOM_REPLACE_STORE')},`.includes(`,${former},`)) return
  const cure = `give the earlier store with --store, GREENROOM_STORE or the option 'store'. Across machines it must be PostgreSQL. To go on without its data, or after 'greenroom entities export' and 'import', set GREENROOM_REPLACE_STORE=${former}`
  throw new GreenroomError('STORE_MISMATCH', `${problem}: ${cure}`)
}

function filesOf(mesh: string, kind: string): string[] {
  const { kept, runtime } = meshPaths(mesh)
  return [kept, runtime].map((folder) => join(folder, `store-${hash('sha256', kind)}`))
}
