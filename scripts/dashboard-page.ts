// Builds the dashboard's page. The package ships the result, so preact and uPlot are not installed with it.
import { globSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { rolldown } from 'rolldown'
import { forSafari, SAFARI } from './bundle/for-safari.ts'
import { licenceNotices } from './bundle/licence-notices.ts'

const root = join(import.meta.dirname, '..')
const page = join(root, 'cli/dashboard/page')
/** The features' rules come last, so that they can override the page's. */
const STYLES = ['cli/dashboard/page/styles/*.css', 'cli/{deploy,durable}/page/*.css']

/** Returns the contents of the page's files by name. */
export async function buildDashboardPage(): Promise<Map<string, string>> {
  const read = (...path: string[]): string => readFileSync(join(...path), 'utf8')
  await using bundle = await rolldown({
    input: join(page, 'main.tsx'),
    platform: 'browser',
    plugins: [forSafari],
    transform: { target: SAFARI },
    tsconfig: join(page, 'tsconfig.json'),
  })
  const [script] = (await bundle.generate({ format: 'esm', minify: true })).output
  const packages = script.moduleIds.flatMap(
    (id) => /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(id.replaceAll('\\', '/'))?.[0] ?? [],
  )
  const styles = STYLES.flatMap((pattern) => globSync(pattern, { cwd: root }).toSorted())
  const css = [read(root, 'node_modules/uplot/dist/uPlot.min.css'), ...styles.map((file) => read(root, file))]
  return new Map([
    ['index.html', read(page, 'index.html')],
    ['icon.svg', read(page, 'icon.svg')],
    ['page.js', script.code],
    ['page.css', css.join('\n')],
    ['THIRD-PARTY-LICENSES.txt', licenceNotices(packages)],
  ])
}

export async function writeDashboardPage(to: string): Promise<void> {
  mkdirSync(to, { recursive: true })
  for (const [name, text] of await buildDashboardPage()) writeFileSync(join(to, name), text)
}
