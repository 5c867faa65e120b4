// Before a release on trial declares new fields, it computes them for the stored rows. One failure would make queries fail.
import { GreenroomError } from '../../node/errors/errors.ts'
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { listPages } from '../store/paging.ts'
import type { Store } from '../store/store.ts'
import { readDeclaration } from './declaration.ts'
import type { KindFields } from './kind-fields.ts'
import { computeFields } from './stale-rows.ts'

/** The time in which a trial computes changed fields. It reads at least one page of each kind. @limit Internal */
const TRIAL_FIELDS_MS = 5_000

/** Returns a warning if the time was too short. @throws GreenroomError `FIELDS_FAILED`, or StoreFailed */
export async function checkStoredRows(store: Store, kinds: readonly KindFields[]): Promise<string | undefined> {
  const deadline = performance.now() + TRIAL_FIELDS_MS
  const unfinished: string[] = []
  // A run gets null for the fields that fail.
  for (const fields of kinds.filter(({ kind }) => kind.workflow === undefined)) {
    const { declaration } = await readDeclaration(store, fields.kind.name)
    if (declaration?.code === fields.code) continue
    const isComplete = await checkKind(store, fields, deadline)
    if (!isComplete) unfinished.push(`'${fields.kind.name}'`)
  }
  if (unfinished.length === 0) return undefined
  return `the new fields of ${unfinished.join(', ')} were tried on only some entities in ${TRIAL_FIELDS_MS} ms: 'greenroom doctor' names any on which they fail`
}

async function checkKind(store: Store, fields: KindFields, deadline: number): Promise<boolean> {
  let isFirstPage = true
  for await (const rows of listPages(store, `${fields.kind.name}/`)) {
    if (!isFirstPage && performance.now() > deadline) return false
    isFirstPage = false
    await currentScope().checkpoint()
    for (const row of rows) {
      const computed = await computeFields(store, fields, row)
      if (computed.type === 'refused' && computed.refusal.code === 'FIELDS_FAILED')
        throw refusal(computed.refusal.message)
    }
  }
  return true
}

function refusal(cause: string): GreenroomError {
  const override = 'With --ignore-runs, the release starts anyway, and queries that cover this key fail'
  return new GreenroomError('FIELDS_FAILED', `${cause}\n${override}`)
}
