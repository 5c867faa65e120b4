import { readFileSync } from 'node:fs'
import { basename } from 'node:path'
import { apiPage } from './api-page.ts'
import { withBuiltinTable } from './builtin-table.ts'
import { cliPage } from './cli-page.ts'
import { limitsPage } from './limits-page.ts'
import { quoteExamples, quotingPages } from './quote-examples.ts'

/** The generator of each page in docs/ that has one. It takes the page's text and returns the current text. */
const GENERATORS: Record<string, (page: string) => string | Promise<string>> = {
  'api.md': apiPage,
  'cli.md': cliPage,
  'limits.md': limitsPage,
  'protocol.md': withBuiltinTable,
}

/** The pages whose generated parts differ from the source: each one's path, and the text that it should have. */
export async function stalePages(): Promise<Map<string, string>> {
  const stale = new Map<string, string>()
  for (const path of quotingPages()) {
    const page = readFileSync(path, 'utf8')
    const current = quoteExamples((await GENERATORS[basename(path)]?.(page)) ?? page)
    if (current !== page) stale.set(path, current)
  }
  return stale
}
