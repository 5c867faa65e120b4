import type { SchemaIssue, SchemaResult, StandardSchema } from './standard-schema.ts'

interface Payload {
  readonly value: unknown
  readonly issues: readonly unknown[]
}

/** The parts of zod 4 that are used here. */
interface ZodSchema extends StandardSchema {
  readonly _zod: { run(payload: Payload, context: { async: true }): Payload | Promise<Payload> }
  safeParseAsync(value: unknown): Promise<{ data?: unknown; error?: { issues: readonly SchemaIssue[] } }>
}

/** Runs a schema. It returns a promise only if the schema needs one, and leaves no rejection unhandled if that is dropped. */
export function validate(schema: StandardSchema, value: unknown): SchemaResult | Promise<SchemaResult> {
  const result = isZod4(schema) ? validateWithZod(schema, value) : schema['~standard'].validate(value)
  // If a later argument's schema throws, that error is reported instead.
  if (result instanceof Promise) result.catch(() => {})
  return result
}

function isZod4(schema: StandardSchema): schema is ZodSchema {
  const { _zod: core } = schema as { _zod?: { run?: unknown; version?: { major?: number } } }
  return core?.version?.major === 4 && typeof core.run === 'function' && 'safeParseAsync' in schema
}

/**
 * zod's own `validate` first tries a synchronous run, and drops the promise of an async refinement, whose rejection then ends
 * the process. `safeParseAsync` alone would make every check wait, which lets later calls overtake. A refused value is checked
 * again, because only the public methods give messages.
 */
function validateWithZod(schema: ZodSchema, value: unknown): SchemaResult | Promise<SchemaResult> {
  const { _zod: core } = schema
  const ran = core.run({ value, issues: [] }, { async: true })
  if (!(ran instanceof Promise))
    return ran.issues.length === 0 ? { value: ran.value } : schema['~standard'].validate(value)
  return ran.then(async (payload) => {
    if (payload.issues.length === 0) return { value: payload.value }
    const { data, error } = await schema.safeParseAsync(value)
    return error === undefined ? { value: data } : { issues: error.issues }
  })
}
