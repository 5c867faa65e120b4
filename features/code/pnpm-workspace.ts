import { readFileSync, statSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import type * as Yaml from 'yaml'
import { InvalidArgument } from '../../node/errors/errors.ts'
import * as shape from '../../node/input/shapes.ts'

const require = createRequire(import.meta.url)

const WORKSPACE = shape.nullish(shape.object({ packages: shape.nullish(shape.list(shape.string)) }))

/** The list `packages` in a folder's pnpm-workspace.yaml, if it has one. @throws InvalidArgument if that is malformed */
export function pnpmPatternsOf(root: string): string[] {
  const file = join(root, 'pnpm-workspace.yaml')
  if (statSync(file, { throwIfNoEntry: false })?.isFile() !== true) return []
  const malformed = (why: string): Error =>
    new InvalidArgument(`correct ${file}, which pnpm cannot read either: ${why}`)
  // Only a project of pnpm loads the parser.
  const { parseDocument } = require('yaml') as typeof Yaml
  const document = parseDocument(new TextDecoder().decode(readFileSync(file)))
  const [error] = document.errors
  if (error !== undefined) throw malformed(error.message.trim())
  return shape.read(WORKSPACE, document.toJS(), malformed)?.packages ?? []
}
