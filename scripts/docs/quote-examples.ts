// Copies example files into the pages that quote them.
import { globSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'

const root = new URL('../../', import.meta.url)

/** A quotation: an HTML comment with the file's path, then a code block. */
const QUOTE = /<!-- (examples\/[\w./@-]+) -->\n```(\w+)\n([\s\S]*?)```/g

/** Refreshes every quotation in `text`. */
export function quoteExamples(text: string): string {
  return text.replace(QUOTE, (_, file: string, language: string) => {
    const source = readFileSync(new URL(file, root), 'utf8')
    return `<!-- ${file} -->\n\`\`\`${language}\n${source.trim()}\n\`\`\``
  })
}

/** Absolute paths of the pages that may quote examples. */
export function quotingPages(): string[] {
  return globSync(['README.md', 'docs/**/*.md'], { cwd: root }).map((page) => fileURLToPath(new URL(page, root)))
}

/** The quotations in `text`, with the code as the page shows it. */
export function quotedExamples(text: string): { file: string; code: string }[] {
  return [...text.matchAll(QUOTE)].map(([, file = '', , code = '']) => ({ file, code }))
}
