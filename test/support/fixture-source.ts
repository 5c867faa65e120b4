import { readFileSync } from 'node:fs'
import { transformSync } from 'rolldown/utils'

const CHECKOUT_LIBRARY = new URL('../../index.ts', import.meta.url).href
const LIBRARY_IMPORT = /'(\.\.\/)+index\.ts'/g
const SUB_PATH_IMPORT = /'(?:\.\.\/)+((observe|admin|store|testing)(?:\/index)?\.ts)'/g
const SIBLING_IMPORT = /'(\.\/[\w/-]+)\.ts'/g

/**
 * The text of a fixture, for a copy outside the checkout. It imports `library` in place of the checkout's `index.ts`.
 *
 * @param library a package's name, or the URL of a build's `index.ts`
 */
export function fixtureSource(fixture: URL, library = 'greenroom'): string {
  return readFileSync(fixture, 'utf8')
    .replaceAll(LIBRARY_IMPORT, () => `'${library}'`)
    .replaceAll(SUB_PATH_IMPORT, (_, file: string, name: string) =>
      URL.canParse(library) ? `'${new URL(file, library).href}'` : `'greenroom/${name}'`,
    )
}

/** The same as JavaScript, which imports the files beside it as `.js`. */
export function fixtureScript(fixture: URL, library?: string): string {
  return transformSync('fixture.ts', fixtureSource(fixture, library).replaceAll(SIBLING_IMPORT, "'$1.js'")).code
}

/**
 * A script that imports greenroom only when it runs. A deploy ships nothing for such an import, so a host without the
 * package can run it.
 *
 * @param library an expression for the library's URL; default this checkout's
 */
export function withComputedImport(script: string, library = `String('${CHECKOUT_LIBRARY}')`): string {
  return script.replace(
    /import (\{[^}]*\}) from ["']greenroom["']/,
    (_, names) => `const ${names} = await import(${library})`,
  )
}
