// What a page learns of a kind or a workflow with `import type`. Pages use these types, so this file imports nothing.

/** A part of the result of `entity`, from which `mesh.entity<typeof rooms>` takes its types. */
export interface TypedKind<Name extends string = string, Functions = unknown, View = unknown> {
  /** Only carries types; never set. */
  readonly '~kind': { readonly name: Name; readonly functions: Functions; readonly view: View }
}

/** A part of the result of `workflow`, from which `mesh.workflow<typeof order>` takes its types. */
export interface TypedWorkflow<Name extends string = string, Args extends unknown[] = unknown[], Result = unknown> {
  /** Only carries types; never set. */
  readonly '~workflow': { readonly name: Name; readonly args: Args; readonly result: Result }
}
