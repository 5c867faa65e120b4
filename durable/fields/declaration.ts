// The row in which a replica declares a kind's fields. Commands and SQL views have no other knowledge of the code.
import { declarationPath, fromBytes, pack, toBytes, unpack } from '../store/format.ts'
import { newRevision } from '../store/holds.ts'
import { listPages } from '../store/paging.ts'
import type { FieldLayout } from '../store/store-queries.ts'
import type { Store } from '../store/store.ts'
import { FIELD_TYPES } from './field-text.ts'

export interface Declaration {
  /** The fields of this version are the current ones. */
  readonly version: number
  /** The hash of the code that computes them. */
  readonly code: string
  /** The replica that repairs fields and builds indexes: its peer id and its incarnation. */
  readonly owner: string
  /** `seen` has the first letter of each type that the field has had. Without any, `guess` counts. */
  readonly fields: readonly { readonly name: string; readonly seen: string; readonly guess: string }[]
  readonly indexes: FieldLayout['indexes']
}

export interface StoredDeclaration {
  readonly rev: number
  readonly declaration: Declaration | undefined
}

/** @throws StoreFailed */
export async function readDeclaration(store: Store, kind: string): Promise<StoredDeclaration> {
  const [row] = await store.load([{ path: declarationPath(kind) }])
  return { rev: row!.rev, declaration: row!.state && (unpack(fromBytes(row!.state)) as Declaration) }
}

/** Returns false if another replica has written the row since it had the revision `base`. @throws StoreFailed */
export async function writeDeclaration(
  store: Store,
  kind: string,
  base: number,
  declaration: Declaration,
): Promise<boolean> {
  const { version } = declaration
  const row = {
    path: declarationPath(kind),
    base,
    rev: newRevision(),
    version,
    state: toBytes(pack(declaration, 'state')),
  }
  const applied = await store.commit([{ ...row, receipts: [], clearsTimers: false, deleteTimers: [], setTimers: [] }])
  return applied.length > 0
}

/** The layouts of all kinds that have declared fields. @throws StoreFailed */
export async function readLayouts(store: Store): Promise<FieldLayout[]> {
  const prefix = declarationPath('')
  const layouts: FieldLayout[] = []
  for await (const page of listPages(store, prefix))
    for (const { path, state } of page)
      layouts.push(layoutOf(path.slice(prefix.length), unpack(fromBytes(state)) as Declaration))
  return layouts
}

export function layoutOf(kind: string, { fields, indexes }: Declaration): FieldLayout {
  const typeOf = (letters: string): FieldLayout['fields'][number]['type'] =>
    FIELD_TYPES.find((type) => type[0] === letters) ?? 'mixed'
  return { kind, indexes, fields: fields.map(({ name, seen, guess }) => ({ name, type: typeOf(seen || guess) })) }
}
