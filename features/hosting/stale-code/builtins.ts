import { defineBuiltin, returns, unchecked } from '../../../rpc/functions/define-builtin.ts'

/** Files of one module that are compared. A module with more counts as one that cannot be compared. @limit Placement */
export const MAX_COMPARED_FILES = 10_000

/** The owner's copy of a module. */
export interface ModuleCopy {
  readonly namespace: string
  /** The module comes first, under the name that a spawn order gives it. Each other file follows its importer. */
  readonly files: readonly FileCopy[]
}

export interface FileCopy {
  /** Its package and path. */
  readonly name: string
  readonly digest: string
  /** The import that leads to it. `from` is the index of the importing file. */
  readonly via?: { readonly from: number; readonly specifier: string; readonly kind: 'import' | 'require' } | undefined
}

export interface Difference {
  /** The file's index. */
  readonly file: number
  /** Changes with the host's content, and reveals nothing of it. Empty if the host lacks the file. */
  readonly mark: string
}

/** Returns the files of the caller's copy of a module that differ at this hosting root. */
export const COMPARE_CODE = defineBuiltin({
  name: 'compareCode',
  needs: 'spawn',
  args: [['copy', unchecked<ModuleCopy>()]],
  result: returns<Difference[]>(),
})
