// The part of the Standard Schema interface that greenroom uses.

/** A schema of zod, valibot, ArkType or another library that follows https://standardschema.dev. */
export interface StandardSchema<Output = unknown> {
  readonly '~standard': {
    readonly version: 1
    readonly validate: (value: unknown) => SchemaResult<Output> | Promise<SchemaResult<Output>>
  }
}

export type SchemaResult<Output = unknown> =
  | { readonly value: Output; readonly issues?: undefined }
  | { readonly issues: readonly SchemaIssue[] }

export interface SchemaIssue {
  readonly message: string
  readonly path?: readonly (PropertyKey | { readonly key: PropertyKey })[] | undefined
}

/** A schema for each of these parameters, whose output fits it. Options that name no parameters must fit every function. */
export type SchemasOf<Args extends readonly unknown[]> = unknown[] extends Args
  ? // oxlint-disable-next-line typescript/no-explicit-any
    any
  : { readonly [Index in keyof Args]: StandardSchema<Args[Index]> }
