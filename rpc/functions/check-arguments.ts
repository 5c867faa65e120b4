// Checks the arguments of a call with schemas of any library that follows https://standardschema.dev.
import { aboutRequest } from '../../node/errors/error-source.ts'
import { InvalidArgument } from '../../node/errors/errors.ts'
import { type OptionType, showGiven } from '../../node/input/read-options.ts'
import type { SchemaIssue, SchemaResult, StandardSchema } from './standard-schema.ts'
import { validate } from './validate.ts'

/** The issues of one argument that its error lists. @limit Internal */
const MAX_SCHEMA_ISSUES = 100
/** A message may quote the whole argument. */
const MAX_ISSUE_TEXT = 500

export type Schemas = readonly StandardSchema[]

export const schemasType: OptionType<Schemas> = (given, path) => {
  if (!Array.isArray(given))
    throw new InvalidArgument(`${path} must be a list with a schema for each argument, as in [z.string(), z.number()]`)
  return Array.from(given, (one, index) => schemaType(one, `${path}[${index}]`))
}

export const schemaType: OptionType<StandardSchema> = (given, path) => {
  if (typeof (given as Partial<StandardSchema> | undefined)?.['~standard']?.validate === 'function')
    return given as StandardSchema
  throw new InvalidArgument(`${path} must be a Standard Schema, such as one of zod or valibot, got ${showGiven(given)}`)
}

/**
 * Returns the schemas' outputs. It returns a promise only if a schema does.
 *
 * @throws InvalidArgument with `argument`, which counts from 1, and `issues`
 */
export function checkArguments(
  functionId: string,
  schemas: Schemas,
  args: readonly unknown[],
): unknown[] | Promise<unknown[]> {
  const extra = args.findIndex((arg, index) => index >= schemas.length && arg !== undefined)
  if (extra !== -1) throw invalidArgument(functionId, extra, [{ message: `it takes only ${schemas.length}` }])
  const results = schemas.map((schema, index) => validate(schema, args[index]))
  const outputsOf = (settled: readonly SchemaResult[]): unknown[] =>
    settled.map((result, index) => {
      if (result.issues === undefined) return result.value
      throw invalidArgument(functionId, index, result.issues)
    })
  if (!results.some((result) => result instanceof Promise)) return outputsOf(results as SchemaResult[])
  return Promise.all(results.map(async (result) => await result)).then(outputsOf)
}

function invalidArgument(functionId: string, index: number, found: readonly SchemaIssue[]): InvalidArgument {
  const { issues, text } = describeIssues(found)
  const error = new InvalidArgument(`argument ${index + 1} of ${functionId} is invalid${text}`)
  return aboutRequest(Object.assign(error, { argument: index + 1, issues }))
}

/** Returns the issues within their bounds, and the first one as the end of a message. */
export function describeIssues(found: readonly SchemaIssue[]): { issues: SchemaIssue[]; text: string } {
  const issues = Array.from(found.slice(0, MAX_SCHEMA_ISSUES), ({ message, path = [] }) => ({
    message: message.slice(0, MAX_ISSUE_TEXT),
    path: Array.from(path, (step) => keyOf(typeof step === 'object' ? step.key : step)),
  }))
  const { message, path } = issues[0] ?? { message: 'its schema has refused it', path: [] }
  const where = path.length === 0 ? '' : ` at ${showGiven(path.join('.'))}`
  return { issues, text: `${where}: ${message}` }
}

function keyOf(key: PropertyKey): string | number {
  return typeof key === 'number' ? key : String(key).slice(0, MAX_ISSUE_TEXT)
}
