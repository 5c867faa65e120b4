import { toMarkdown } from './docstring.ts'
import { type Declared, declarationsIn, resolve, type Source, textOf } from './source.ts'

/** A public name. A function has one declaration for each overload. */
export interface Export {
  readonly name: string
  readonly declarations: readonly Declared[]
}

export interface Section {
  readonly title: string
  readonly intro: string
  readonly exports: Export[]
}

/** The exports of an entry file. A comment `// # Title` starts a section, and its further lines introduce it. */
export function sectionsOf(entry: Source): Section[] {
  const headings = [...entry.text.matchAll(/^\/\/ # (.+)\n((?:\/\/.*\n)*)/gm)]
  const sections = headings.map(([, title = '', intro = '']): Section => {
    return { title, intro: toMarkdown(intro.replaceAll(/^\/\//gm, '')), exports: [] }
  })
  for (const statement of entry.statements) {
    const exported = exportsOf(entry, statement)
    const section = sections[headings.findLastIndex(({ index }) => index < statement.start)]
    if (exported[0] && !section) throw new Error(`${entry.path}: put ${exported[0].name} below a "// # Title" comment`)
    section?.exports.push(...exported)
  }
  return sections
}

function exportsOf(source: Source, statement: Source['statements'][number]): Export[] {
  if (statement.type !== 'ExportNamedDeclaration') return []
  const own = declarationsIn(source).filter(({ start }) => start === statement.start)
  return [
    ...own.map(({ name }) => ({ name, declarations: resolve(source, name) })),
    ...statement.specifiers.map(({ exported, local }) => ({
      name: textOf(source, exported),
      declarations: resolve(source, textOf(source, statement.source ? exported : local)),
    })),
  ]
}
