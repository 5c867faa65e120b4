import { existsSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { badOption } from '../../kit/command-error.ts'
import { chooseMesh, type MeshChoice } from '../../kit/mesh/choose-mesh.ts'
import { withMeshName } from '../../kit/mesh/with-mesh.ts'
import type { Output } from '../../kit/output/output.ts'
import { visible } from '../../../node/actor/safe-text.ts'
import type { BulkStore } from '../../../durable/store/format.ts'
import { schemaOf } from '../../../durable/store/migrations.ts'
import { openStore } from '../../../durable/store/open-store.ts'
import { placeWarnings } from '../../../durable/store/review-store.ts'
import { defaultStore, showStore } from '../../../durable/store/store-url.ts'
import { givenStore } from '../given-store.ts'

interface StoreChoice extends MeshChoice {
  readonly store?: string | undefined
  readonly json?: boolean
}

/** The first of `--store`, `GREENROOM_STORE` and the mesh's default SQLite file, and where to look for `pg`. */
export async function chooseStore(options: StoreChoice, create: boolean): Promise<{ url: string; from: string[] }> {
  const given = givenStore(options.store)
  const url = given ?? defaultStore(chooseMesh(options))
  if (create && given === undefined) await mkdir(dirname(url.slice('sqlite:'.length)), { recursive: true, mode: 0o700 })
  if (!/^(sqlite|postgres(ql)?):/.test(url))
    throw badOption(`the command cannot open the store ${showStore(url)}: give --store sqlite:PATH or postgres://…`)
  // A command that is installed globally finds `pg` in the current project.
  return { url, from: [pathToFileURL(join(process.cwd(), 'package.json')).href] }
}

/** Whether a store is named, or this machine has the mesh's file. */
export function hasChosenStore(options: StoreChoice): boolean {
  return (
    givenStore(options.store) !== undefined || existsSync(defaultStore(chooseMesh(options)).slice('sqlite:'.length))
  )
}

/** For a command that names no store, checks that the replicas use this machine's SQLite file. Returns warnings. */
export async function checkChoice(options: StoreChoice, create = false): Promise<string[]> {
  if (givenStore(options.store) !== undefined) return []
  const warning = await (await import('./mesh-store.ts')).checkOwnFile(chooseMesh(options), create)
  return warning === undefined ? [] : [warning]
}

export async function openChosenStore(options: StoreChoice, create = false): Promise<BulkStore> {
  const { url, from } = await chooseStore(options, create)
  return (await openStore(url, { from, create })) as BulkStore
}

/** Runs a subcommand on the chosen store, which it names on stderr. Ctrl-C cancels it. Returns the exit code. */
export async function withStore(
  options: StoreChoice & { readonly create?: boolean },
  body: (store: BulkStore, output: Output) => Promise<void>,
): Promise<number> {
  return await withMeshName(options, async (_mesh, output) => {
    const warnings = await checkChoice(options, options.create)
    await using store = await openChosenStore(options, options.create)
    const note = `store: ${visible(store.location)}`
    // With --json, an error must be alone on stderr.
    if (!output.json) output.note(note)
    await body(store, output)
    if (output.json) output.note(note)
    const schema = schemaOf(store)
    if (schema !== undefined) warnings.push(...placeWarnings(schema))
    for (const warning of warnings) output.note(`warning: ${visible(warning)}`)
  })
}
