// Refreshes the generated parts of the docs.
//
//   npm run docs                  from the source
//   npm run docs -- --examples    also runs the examples of docs/reference/cli.md again
import { readFileSync, writeFileSync } from 'node:fs'
import { relative } from 'node:path'
import { cliPage } from './docs/cli-page.ts'
import { stalePages } from './docs/stale-pages.ts'

if (process.argv.includes('--examples')) {
  const { runExamples } = await import('./docs/command-examples.ts')
  const file = new URL('../docs/reference/cli.md', import.meta.url)
  writeFileSync(file, cliPage(readFileSync(file, 'utf8'), await runExamples()))
}

for (const [path, text] of await stalePages()) {
  writeFileSync(path, text)
  console.log(`updated ${relative('.', path)}`)
}
