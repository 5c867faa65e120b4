import { parse } from 'acorn'
import type { OutputBundle } from 'rolldown'

/** The edition of JavaScript that Node 18 parses. */
const OLD_SYNTAX = 2023

/**
 * Fails the build if an old Node cannot parse a chunk, or one that it imports statically. Node parses them all before
 * the version check runs, so it would report a SyntaxError instead of the version that greenroom needs.
 */
export function requireOldNodeSyntax(files: OutputBundle, entry: string): void {
  const reached = new Set([entry])
  for (const name of reached) {
    const chunk = files[name]
    if (chunk?.type !== 'chunk') continue
    for (const imported of chunk.imports) reached.add(imported)
    try {
      parse(chunk.code, { ecmaVersion: OLD_SYNTAX, sourceType: 'module' })
    } catch (cause) {
      const cure = 'avoid newer syntax such as `using` there, or load that module with import()'
      throw new Error(`${entry} imports ${name}, which an old Node cannot parse: ${cure}`, { cause })
    }
  }
}
