import { readFileSync } from 'node:fs'
import { transformSync } from 'rolldown/utils'

const LIBRARY_IMPORT = /'(\.\.\/)+index\.ts'/g
const SIBLING_IMPORT = /'(\.\/[\w/-]+)\.ts'/g

/** The text of a fixture, for a copy outside the checkout. It imports `library` in place of the checkout's `index.ts`. */
export function fixtureSource(fixture: URL, library = 'greenroom'): string {
  return readFileSync(fixture, 'utf8').replaceAll(LIBRARY_IMPORT, () => `'${library}'`)
}

/** The same as JavaScript, which imports the files beside it as `.js`. */
export function fixtureScript(fixture: URL, library?: string): string {
  return transformSync('fixture.ts', fixtureSource(fixture, library).replaceAll(SIBLING_IMPORT, "'$1.js'")).code
}
