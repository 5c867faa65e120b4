// The table of built-ins in docs/internals/protocol.md, from their declarations and docstrings.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Builtin } from '../../rpc/functions/define-builtin.ts'
import { table } from './markdown.ts'

const ROOT = join(import.meta.dirname, '../..')
/** In the order of the table. */
const FOLDERS = ['rpc', 'discovery', 'nursery', 'features', 'patterns', 'durable', 'deploy']
const MARK = '<!-- npm run docs writes this table -->'
const DECLARATION = /(?:\/\*\*((?:(?!\*\/)[^])*)\*\/\n)?export const (\w+) = defineBuiltin\(/g

interface Declared {
  readonly builtin: Builtin
  readonly docstring: string
}

/** The built-ins that the files named `builtins.ts` declare. */
export async function declaredBuiltins(): Promise<Declared[]> {
  const declared: Declared[] = []
  for (const file of FOLDERS.flatMap((folder) => globSync(`${folder}/**/builtins.ts`, { cwd: ROOT }).sort())) {
    const path = join(ROOT, file)
    for (const [, comment, name] of readFileSync(path, 'utf8').matchAll(DECLARATION)) {
      if (comment === undefined) throw new Error(`${name} in ${file} needs a docstring`)
      const exports = (await import(pathToFileURL(path).href)) as Record<string, Builtin>
      declared.push({ builtin: exports[name!]!, docstring: comment.replaceAll(/(?:\s*\n\s*\*?)+ */g, ' ').trim() })
    }
  }
  return declared
}

export async function withBuiltinTable(page: string): Promise<string> {
  const [before, after] = page.split(MARK)
  if (after === undefined) throw new Error(`docs/internals/protocol.md lacks the line ${MARK}`)
  const rows = (await declaredBuiltins()).map(rowOf)
  const head = ['Function', 'Arguments', 'Needs', 'Effect and result']
  return `${before}${MARK}\n\n${table(head, rows)}\n${after.replace(/^\n+(?:\|.*\n)*/, '')}`
}

function rowOf({ builtin, docstring }: Declared): string[] {
  const [text = '', needs = needsOf(builtin)] = docstring.split(' @needs ')
  const args = builtin.args.map(([name]) => name).join(', ')
  return [`\`${builtin.name}\``, args && `\`${args}\``, needs, text + whileStopping(builtin)]
}

function needsOf({ name, needs }: Builtin): string {
  if (typeof needs === 'function') throw new Error(`the docstring of the built-in ${name} needs a @needs tag`)
  return `\`${needs}\``
}

function whileStopping({ whileStopping: served }: Builtin): string {
  if (served === undefined) return ''
  return ` A stopping actor still serves it${served === 'own tree' ? ' to its own tree' : ''}.`
}
