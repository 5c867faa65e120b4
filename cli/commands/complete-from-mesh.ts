// The completions that need the library.
import { knownMeshes } from '../../admin.ts'
import type { MemberSnapshot } from '../../observe.ts'
import { chooseMesh } from '../kit/mesh/choose-mesh.ts'
import { type MeshView, openMeshView } from '../kit/mesh/mesh-view.ts'
import { shortId, visible } from '../kit/output/text.ts'

/** Completions with descriptions, or null to let the shell complete file names. */
export type Completions = readonly (readonly [value: string, description: string])[] | null

/** A word that needs no quoting in any shell. */
const PLAIN = /^[\w.@%+/#-]+$/

export async function meshNames(): Promise<Completions> {
  const known = await knownMeshes()
  return known.map(
    ({ name, programs }) => [name, programs === 0 ? 'no programs here' : `${programs} programs here`] as const,
  )
}

export async function actorNames(options: ReadonlyMap<string, string>): Promise<Completions> {
  await using meshView = await connect(options)
  return namesOf(meshView.members(), shortId)
}

/** Completions for `ban`: roots, by name or full id. */
export async function rootNames(options: ReadonlyMap<string, string>): Promise<Completions> {
  await using meshView = await connect(options)
  const roots = meshView.members().filter(({ parent }) => parent === null)
  return namesOf(roots, (id) => id)
}

/** @param showId formats the id that replaces a name which is ambiguous or would need quoting */
function namesOf(members: readonly MemberSnapshot[], showId: (id: string) => string): Completions {
  const namesakes = Map.groupBy(members, ({ name }) => name)
  return members.map(({ name, id, modules }): readonly [string, string] => {
    const serves = modules.length === 0 ? '' : `serves ${modules.join(', ')}`
    const alone = namesakes.get(name)!.length === 1 && PLAIN.test(name)
    return alone ? [name, visible(serves)] : [showId(id), visible(`${name} ${serves}`)]
  })
}

export async function functionNames(options: ReadonlyMap<string, string>, actor: string): Promise<Completions> {
  await using meshView = await connect(options)
  const functions = await meshView.portal(meshView.member(actor)).describe()
  return functions.filter(({ id }) => PLAIN.test(id)).map(({ id, kind }) => [id, kind === 'stream' ? 'a stream' : ''])
}

export async function kindNames(options: ReadonlyMap<string, string>): Promise<Completions> {
  const { openChosenStore } = await import('../durable/entities/with-store.ts')
  await using store = await openChosenStore(Object.fromEntries(options))
  return (await store.kinds()).filter(({ kind }) => PLAIN.test(kind)).map(({ kind }) => [kind, ''])
}

async function connect(options: ReadonlyMap<string, string>): Promise<MeshView> {
  return await openMeshView(chooseMesh({ mesh: options.get('mesh'), context: options.get('context') }))
}
