// A program or a script that follows the user docs of the last release must find all its names in this build.
import { globSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { checkout, execute, INSTALL_MS } from '../support/installed.ts'
import { lastReleaseBuild } from '../support/last-release.ts'

/** One name of each sort, so that a list which has come out empty cannot pass. */
const SAMPLES = [
  'RunOptions of greenroom',
  'readHistory of greenroom/observe',
  // Only an example takes this name from the main entry.
  'getConsoleLog of greenroom',
  'option modules',
  'command greenroom up --allow-spawn',
]

test(
  'the exports, root options, commands and flags that the last release shows still exist',
  { timeout: INSTALL_MS },
  async () => {
    const build = await lastReleaseBuild()
    const [released, current] = await Promise.all([namesIn(build), namesIn(checkout)])
    const documented = new Set([...namesInReference(build), ...namesInPrograms(build)])
    const shown = [...released].filter((name) => name.startsWith('command ') || documented.has(name))
    expect(shown).toEqual(expect.arrayContaining(SAMPLES))
    expect(shown.filter((name) => !current.has(name))).toEqual([])
  },
)

async function namesIn(sources: string): Promise<Set<string>> {
  const program = join(import.meta.dirname, 'fixtures/public-names.ts')
  const output = await execute(process.execPath, [program, sources], sources)
  return new Set(output.trim().split('\n'))
}

/** The headings and options of the API's pages. Each page of current names says from which entry to import them. */
function namesInReference(build: string): string[] {
  return readAll(build, ['docs/reference/api/*.md']).flatMap((page) => {
    const entry = /^Import these names from `(.*?)`/m.exec(page)?.[1]
    if (entry === undefined || page.startsWith('# Deprecated')) return []
    const exports = page.matchAll(/^### `(\w+)`/gm).map(([, name]) => `${name} of ${entry}`)
    const options = page.matchAll(/^- `(\w+)\?: /gm).map(([, name]) => `option ${name}`)
    return [...exports, ...options]
  })
}

function namesInPrograms(build: string): string[] {
  const texts = readAll(build, [
    'README.md',
    'docs/{start,guides,recipes,operations}/*.md',
    'examples/**/*.{ts,tsx,js,mjs}',
  ])
  const imports = texts.flatMap((text) => [...text.matchAll(/import (?:type )?\{([^}]*)\} from '(greenroom[/\w]*)'/g)])
  return imports.flatMap(([, names = '', entry]) => names.split(/\W+/).map((name) => `${name} of ${entry}`))
}

function readAll(folder: string, patterns: string[]): string[] {
  return globSync(patterns, { cwd: folder }).map((file) => readFileSync(join(folder, file), 'utf8'))
}
