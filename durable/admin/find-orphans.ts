// Finds the descendants of runs whose own rows are gone. A child's key begins with its parent's, but any workflow may have it.
import { currentScope } from '../../node/scopes/cancel-scope.ts'
import { kinds } from '../kind/kind.ts'
import { ancestorsOf, treePrefix } from '../kind/run-names.ts'
import { escapeText, pathOf, splitPath } from '../store/format.ts'
import { listPages } from '../store/paging.ts'
import type { TextRange } from '../store/store-queries.ts'
import type { Store } from '../store/store.ts'
import { isInRange, prefixRange, textAfter } from '../store/text-order.ts'
import { pagesWithStarts } from '../workflow/read/stored-start.ts'
import { findStoredWorkflows } from '../workflow/read/stored-workflows.ts'

/** Yields ranges of paths that together hold all descendants of these runs, and nothing else. @throws StoreFailed */
export async function* findOrphans(store: Store, runs: TextRange): AsyncGenerator<TextRange> {
  const { kind, key } = splitPath(runs.from)
  const isEntity = kinds.has(kind) && kinds.get(kind)!.workflow === undefined
  if (isEntity) return
  const isOneKey = runs.to === textAfter(runs.from)
  for (const workflow of await findWorkflows(store)) {
    // `pathOf` would refuse the prefix of a key that is too long to have children.
    const treeOf = (parent: string): TextRange => prefixRange(`${workflow}/${escapeText(treePrefix(kind, parent))}`)
    if (isOneKey) yield treeOf(key)
    else for await (const page of pagesUnder(store, workflow, key)) yield* ancestorsAmong(runs, page).map(treeOf)
  }
}

/** The stored and the declared workflows. The store does not list one that was never served, although starts may wait for it. */
async function findWorkflows(store: Store): Promise<Set<string>> {
  const declared = [...kinds.values()].filter(({ workflow }) => workflow !== undefined).map(({ name }) => name)
  return new Set([...(await findStoredWorkflows(store)), ...declared])
}

/** Yields the rows under a prefix, and then the workflow's waiting sends and requests, which need no row. */
async function* pagesUnder(store: Store, workflow: string, prefix: string): AsyncGenerator<{ path: string }[]> {
  for await (const rows of listPages(store, pathOf(workflow, prefix))) {
    await currentScope().checkpoint()
    yield rows
  }
  yield* pagesWithStarts(store, workflow)
}

/** The keys of those runs that have a descendant in the page. */
function ancestorsAmong(runs: TextRange, page: readonly { path: string }[]): string[] {
  const ancestors = page.flatMap(({ path }) => ancestorsOf(splitPath(path).key))
  const selected = ancestors.filter(({ workflow, key }) => isInRange(pathOf(workflow, key), runs))
  return [...new Set(selected.map(({ key }) => key))]
}
