import { isBuiltin } from 'node:module'
import type { Plugin } from 'rolldown'
import { parseAst } from 'rolldown/parseAst'
import { type Edit, edited } from '../../startup/bundle/edit-code.ts'
import { bindingOf } from '../bundle/library-chunks.ts'
import { declareBuiltin } from '../bundle/linked-imports.ts'

/** Replaces the imports of built-in modules. An import evaluates all their exports, which loads many other modules. */
export function lazyBuiltins(): Plugin {
  return {
    name: 'lazy-builtins',
    generateBundle(_, files) {
      for (const chunk of Object.values(files).filter((file) => file.type === 'chunk'))
        chunk.code = edited(chunk.code, editsOf(chunk.code))
    },
  }
}

function editsOf(code: string): Edit[] {
  return parseAst(code).body.flatMap((statement): Edit[] => {
    if (statement.type !== 'ImportDeclaration' || !isBuiltin(statement.source.value)) return []
    const { start, end, source, specifiers } = statement
    return [
      { start, end, text: declareBuiltin(`process.getBuiltinModule("${source.value}")`, specifiers.map(bindingOf)) },
    ]
  })
}
