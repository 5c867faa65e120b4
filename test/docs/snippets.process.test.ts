import { globSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import * as greenroom from '../../index.ts'
import { checkout, execute } from '../support/installed.ts'

/** embedding.ecosystem.test.ts checks this guide in its own projects. */
const NEEDS_NEST = 'guides/embedding'

const GUIDES = [
  ...globSync('guides/*.md', { cwd: join(checkout, 'docs') }).map((page) => page.replace(/\.md$/, '')),
  'operations/observing',
  'reference/api',
  'reference/deploy',
  'reference/nanomsg',
  'reference/telemetry',
].filter((page) => page !== NEEDS_NEST && snippetsOf(page).length > 0)

/** Names that a fragment may use without declaring them. */
const PRELUDE = `
import { type Context, type Nursery, type Portal, ${Object.keys(greenroom).join(', ')} } from 'greenroom'
import { count, spell, words } from './words.ts'
declare const nursery: Nursery, portal: Portal, main: () => Promise<void>
`

/** A snippet that imports values from greenroom or from a file beside it must import all that it uses. */
const IS_COMPLETE = /^import \{.*\} from '(?:greenroom(?:\/web)?|\.\/.+)'$/m

/** Quoted examples are checked as files, and web.ecosystem.test.ts checks the snippet that needs examples/web. */
function snippetsOf(page: string): string[] {
  const text = readFileSync(join(checkout, `docs/${page}.md`), 'utf8')
  const snippets = [...text.matchAll(/(?<!-->\n)^```ts\n([^]*?)^```/gm)].map(([, code]) => code!)
  return snippets.filter((code) => !code.includes("'./shop.ts'"))
}

/** A first line such as `// bank.ts` names the file, so that the page's other snippets can import it. */
function writeSnippet(folder: string, code: string, index: number): void {
  const name = /^\/\/ ([\w-]+\.ts)\n/.exec(code)?.[1] ?? `snippet-${index + 1}.ts`
  writeFileSync(join(folder, name), IS_COMPLETE.test(code) ? code : `${PRELUDE}${code}`)
}

test('the snippets in the guides type-check', async () => {
  const project = mkdtempSync(join(tmpdir(), 'greenroom-snippets-'))
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  symlinkSync(join(checkout, 'node_modules'), join(project, 'node_modules'))
  writeFileSync(join(project, 'package.json'), JSON.stringify({ type: 'module' }))
  const words = snippetsOf('guides/calls').find((code) => code.startsWith('// words.ts'))!
  expect(GUIDES).toEqual(expect.arrayContaining(['guides/entities', 'guides/workflows', 'reference/api']))
  for (const guide of GUIDES) {
    const folder = join(project, guide)
    mkdirSync(folder, { recursive: true })
    for (const [index, code] of [...snippetsOf(guide), words].entries()) writeSnippet(folder, code, index)
  }
  // The telemetry guide names an exporter that this project does not install.
  writeFileSync(join(project, 'exporter.d.mts'), 'export declare const OTLPTraceExporter: any')
  const paths = {
    greenroom: [join(checkout, 'index.ts')],
    'greenroom/*': [join(checkout, '*.ts')],
    'greenroom/testing': [join(checkout, 'testing/index.ts')],
    'greenroom/web': [join(checkout, 'web/index.ts')],
    '@opentelemetry/exporter-trace-otlp-http': ['./exporter.d.mts'],
  }
  const config = { extends: join(checkout, 'tsconfig.json'), compilerOptions: { paths }, include: ['*/*/*.ts'] }
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config))
  expect(await execute(join(checkout, 'node_modules/.bin/tsc'), ['-p', '.'], project)).toBe('')
})
