import { existsSync, readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { readAreas } from './api-areas.ts'
import { areaPage } from './area-page.ts'
import { withBuiltinTable } from './builtin-table.ts'
import { cliPage } from './cli-page.ts'
import { corePage } from './core-page.ts'
import { limitsPage } from './limits-page.ts'
import { llmsText } from './llms-text.ts'
import { quoteExamples, quotingPages } from './quote-examples.ts'
import { projectRoot } from './source.ts'

/** Takes a page's text and returns the current text. */
type Generator = (page: string) => string | Promise<string>

const areas = readAreas()

/** These pages have no part that is written by hand, so they need not exist yet. */
const WHOLE_PAGES = new Map<string, Generator>([
  ...areas.map((area) => [absolute(`docs/reference/api/${area.file}`), () => areaPage(area, areas)] as const),
  [absolute('llms.txt'), llmsText],
])

const GENERATORS = new Map<string, Generator>([
  ...WHOLE_PAGES,
  [absolute('docs/reference/api.md'), (page) => corePage(page, areas)],
  [absolute('docs/reference/cli.md'), cliPage],
  [absolute('docs/reference/limits.md'), limitsPage],
  [absolute('docs/internals/protocol.md'), withBuiltinTable],
])

/** The pages whose generated parts differ from the source: each one's path, and the text that it should have. */
export async function stalePages(): Promise<Map<string, string>> {
  const stale = new Map<string, string>()
  // The generated pages are read by name, so that moving one fails here instead of leaving it stale.
  for (const path of new Set([...GENERATORS.keys(), ...quotingPages()])) {
    const page = WHOLE_PAGES.has(path) && !existsSync(path) ? '' : readFileSync(path, 'utf8')
    const generated = await GENERATORS.get(path)?.(page)
    const current = quoteExamples(generated ?? page)
    if (current !== page) stale.set(path, current)
  }
  return stale
}

function absolute(path: string): string {
  return fileURLToPath(new URL(path, projectRoot))
}
