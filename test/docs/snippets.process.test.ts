import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import * as greenroom from '../../index.ts'
import { checkout, execute } from '../support/installed.ts'

const GUIDES = [
  'guides/across-hosts',
  'guides/actors',
  'guides/calls',
  'guides/cancellation',
  'guides/chaos',
  'guides/embedding',
  'guides/entities',
  'guides/finding',
  'guides/lifetimes',
  'guides/pools',
  'guides/services',
  'guides/shipping',
  'guides/streams',
  'guides/supervision',
  'guides/testing',
  'guides/topics',
  'operations/history',
  'operations/observing',
  'operations/telemetry',
]

/** Names that a snippet may use without declaring them. */
const PRELUDE = `
import { type Context, type Nursery, type Portal, ${Object.keys(greenroom).join(', ')} } from 'greenroom'
import { count, spell, words } from 'words'
declare const nursery: Nursery, portal: Portal, main: () => Promise<void>
`

test('the snippets in the guides type-check', async () => {
  const project = mkdtempSync(join(tmpdir(), 'greenroom-snippets-'))
  onTestFinished(() => rmSync(project, { recursive: true, force: true }))
  symlinkSync(join(checkout, 'node_modules'), join(project, 'node_modules'))
  for (const guide of GUIDES) {
    const snippets = [...readFileSync(join(checkout, `docs/${guide}.md`), 'utf8').matchAll(/^```ts\n([^]*?)^```/gm)]
    expect(snippets).not.toEqual([])
    for (const [index, [, code]] of snippets.entries())
      writeFileSync(join(project, `${basename(guide)}-${index + 1}.mts`), `${PRELUDE}${code}`)
  }
  // The telemetry guide names an exporter that this project does not install.
  writeFileSync(join(project, 'exporter.d.mts'), 'export declare const OTLPTraceExporter: any')
  const paths = {
    greenroom: [join(checkout, 'index.ts')],
    'greenroom/testing': [join(checkout, 'testing/index.ts')],
    words: [join(checkout, 'examples/tutorial/words.ts')],
    '@opentelemetry/exporter-trace-otlp-http': ['./exporter.d.mts'],
  }
  const config = { extends: join(checkout, 'tsconfig.json'), compilerOptions: { paths }, include: ['*.mts'] }
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify(config))
  expect(await execute(join(checkout, 'node_modules/.bin/tsc'), ['-p', '.'], project)).toBe('')
})
